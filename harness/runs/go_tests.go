package runs

// GoTest identifies one of a project's own Go tests. A run of such a test has no workload, no
// faults and no history: the test is its only check. Package stress performs these runs.
type GoTest struct {
	// Package is the import path of the test's package.
	Package string `json:"package"`
	// Dir is the directory that the package had when the run was first performed.
	Dir string `json:"dir"`
	// Name is the name of the function, such as "TestSplit". It is "" for a run of several tests together.
	Name string `json:"name"`
	// Run and Skip are the values of -test.run and -test.skip. They select the tests, or some of
	// their subtests.
	Run  string `json:"run"`
	Skip string `json:"skip,omitempty"`
	// Flags holds further flags of package testing, which GOFLAGS has set.
	Flags []string `json:"flags,omitempty"`

	// The executor sets the remaining fields, so that the run can be repeated.

	// Needs names the other tests without which this one fails. Run selects them too.
	Needs []string `json:"needs,omitempty"`
	// RealPaths is set if the test fails unless it sees the real paths of its directories.
	RealPaths bool `json:"real_paths,omitempty"`
	// Failure is a checksum of the name of the test, subtest or spec whose failure the run reports, or "".
	Failure string `json:"failure,omitempty"`
	// Variables lists the environment variables that the test has used, as NAME=value, or as NAME if one was not
	// set. A value that may be secret is replaced with as many asterisks.
	Variables []string `json:"variables,omitempty"`
	// Withheld holds those variables with their values, except for credentials. Only PrivateFile has it.
	Withheld []string `json:"-" secret:"-"`
}

const (
	// TestNode is the name of the only node of such a run.
	TestNode = "test"
	// TestLogFile holds the output of the test, in the directory of its run.
	TestLogFile = TestNode + ".log"
)

// Breakpoint specifies where a debugger finds the failure of a run without a report.
type Breakpoint struct {
	// Node is the name of the run's only node.
	Node string `json:"node"`
	// Function is a location of Delve that the test first reaches at its failure. If it is "", only
	// the time of the failure is known.
	Function string `json:"function,omitempty"`
	// Line is the position of the caller that has failed, such as "/src/split_test.go:41", or "".
	Line string `json:"line,omitempty"`
}
