// Package damage corrupts the files of a stopped server, within the limits that its adapter
// declares, and can undo that. The server must either survive the damage or detect it.
package damage
