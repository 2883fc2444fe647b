package report

// Known describes a failure of the run that was known before it.
type Known struct {
	// Name is the name of the failure, such as "stale read".
	Name string
	// Status is "known" or "documented".
	Status string
	// Other is set if the failure is not the main one of its run.
	Other bool
	// Note cites the system's documentation with the evidence that it applies, or is "".
	Note string
	// Link is the URL or the path of a bug report, or "".
	Link string
}

// Label introduces the failure, such as "Known failure (documented)".
func (k Known) Label() string {
	if k.Other {
		return "Another failure of this run (" + k.Status + ")"
	}
	if k.Status == "known" {
		return "Known failure"
	}
	return "Known failure (" + k.Status + ")"
}
