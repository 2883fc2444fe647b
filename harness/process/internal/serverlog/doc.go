// Package serverlog records the output of a server's processes, and finds the line that explains an
// exit.
package serverlog
