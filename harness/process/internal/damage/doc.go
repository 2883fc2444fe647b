// Package damage corrupts the files of a stopped server, within the limits that its adapter
// declares, and can undo that.
package damage
