// Package calls performs the generated calls of any system, in simulated and in real time.
//
// A [Runner] belongs to one step of a plan, and numbers the step's calls. Each number is a [Turn],
// with random numbers of its own. The system supplies a [Generator], which makes a [Call] of a turn:
// a request, a way to send it, and the rules for its response. The runner does the rest. It paces the
// turns, omits the faults that the step does not allow, records each call as an action, and reports
// violations.
//
// The random numbers and the time of a turn depend only on the step's seed and the turn's number. The
// step
//
//	during generated-calls seed(17) only(3,40)
//
// therefore makes two of the calls of the step without only(...), at the same times. They have the
// same requests too, unless the generator has derived those from the results of other calls.
package calls
