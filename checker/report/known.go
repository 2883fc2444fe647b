package report

// Known describes a failure of the run that was known before it.
type Known struct {
	// Name is the name of the failure, such as "stale read".
	Name string
	// Status is "listed" or "documented".
	Status string
	// Note cites the system's documentation with the evidence that it applies, or is "".
	Note string
	// Link is the URL or the path of a bug report, or "".
	Link string
}
