// Package serverlog records the output of a server's processes, and finds the line that explains an
// exit. It also reads the log files that some servers keep in their data directories.
package serverlog
