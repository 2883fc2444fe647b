package checker

// DueCheck is a check that a run had to perform, such as its final reads, and how far it got.
type DueCheck struct {
	// Name is a short noun phrase, such as "final reads".
	Name string `json:"name"`
	// State is Unfinished until the check has reported otherwise.
	State CheckState `json:"state"`
	// Reason explains a state other than Finished.
	Reason string `json:"reason,omitempty"`
}

// CheckState is the progress of a DueCheck.
type CheckState string

// The states of a check.
const (
	// Unfinished means that the check was skipped or cut short. A run with such a check is not OK.
	Unfinished CheckState = "unfinished"
	// Finished means that the check has reached a result, which may be a violation.
	Finished CheckState = "finished"
	// Inapplicable means that the run lacked a precondition, without which a correct system need
	// not pass the check.
	Inapplicable CheckState = "inapplicable"
)
