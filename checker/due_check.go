package checker

// DueCheck is a check that a run had to perform, such as its final reads, and how far it got.
type DueCheck struct {
	// Name is a short noun phrase, such as "final reads".
	Name string `json:"name"`
	// State is Unfinished until the check has reported otherwise.
	State CheckState `json:"state"`
	// Reason explains the states NotExercised and Unfinished.
	Reason string `json:"reason,omitempty"`
}

// FinalReadsCheck is the name of the DueCheck that reads every key at the end of a run.
const FinalReadsCheck = "final reads"

// CheckState is the result of a DueCheck.
type CheckState string

// A check has three results, and is Unfinished until it has one.
const (
	// Passed means that the check was exercised and enforced, and has found no violation.
	Passed CheckState = "passed"
	// Violated means that the check has found a violation.
	Violated CheckState = "failed"
	// NotExercised means that the run lacked a precondition, without which a correct system need
	// not pass the check, or that the check was muted. The run is no evidence about that check.
	NotExercised CheckState = "not exercised"
	// Unfinished means that the check was skipped or cut short. A run with such a check is not OK.
	Unfinished CheckState = "unfinished"
)
