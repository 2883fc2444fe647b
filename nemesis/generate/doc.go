// Package generate turns a seed into a schedule of faults; see [Schedule]. A generated schedule has
// only faults that the target supports and that the user's selection permits.
//
// Independent faults rarely line up in the way that a bug needs, and a handwritten scenario finds
// only the bug for which it was written. The generator therefore divides a run into episodes, each
// of which follows a general pattern, such as one fault many times, or an operation and its
// interruption.
package generate
