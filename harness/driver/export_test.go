package driver

// The external tests use these names.
const (
	FindingsMax   = findingsMax
	FlagsVariable = flagsVariable
)
