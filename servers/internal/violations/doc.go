// Package violations collects the results of the checks of a run, and names the kinds of violations
// that several packages share. The harness reads the results once the system has stopped.
package violations
