// Package live holds the changing state of a run that adapters can observe. An adapter reads it
// through a servers.Node, and package machines updates it.
package live
