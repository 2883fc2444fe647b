// Package nemesistest compares the record of a run's faults with the true state of its target. The tests
// of each target observe that state in their own way, without the help of package nemesis.
package nemesistest
