package search

// FindingsMax is for the external tests.
const FindingsMax = findingsMax

// PrintFindings exposes Findings.print.
var PrintFindings = Findings.print
