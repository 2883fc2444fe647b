package nightly

// Limits on which the external tests depend.
const (
	FailedRunsKept = failedRunsKept
	StaleAfter     = staleAfter
)
