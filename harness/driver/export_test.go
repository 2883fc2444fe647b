package driver

// FindingsMax is for the external tests.
const FindingsMax = findingsMax
