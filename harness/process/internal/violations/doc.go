// Package violations collects the results of the checks of a run, and names the kinds of violations
// that several packages share.
package violations
