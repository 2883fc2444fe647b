package driver

import (
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"strings"

	"ordeal/checker"
	"ordeal/harness"
)

// JUnit is a test report in the XML format that CI systems read.
type JUnit struct {
	// XMLName names the root element.
	XMLName xml.Name `xml:"testsuite"`
	// Name is the name of the suite. It is the only field that callers set.
	Name string `xml:"name,attr"`
	// Tests counts all cases.
	Tests int `xml:"tests,attr"`
	// Failures counts the cases whose verdict is FAIL.
	Failures int `xml:"failures,attr"`
	// Errors counts the cases of AddError.
	Errors int `xml:"errors,attr"`
	// Skipped counts the cases that are UNKNOWN or INCONCLUSIVE.
	Skipped int `xml:"skipped,attr"`
	// Time is seconds as text. Write sets it.
	Time string `xml:"time,attr"`
	// Cases lists the cases in the order in which they were added.
	Cases []junitCase `xml:"testcase"`
	// seconds is the total duration of the cases.
	seconds float64
}

// junitCase is one test case. At most one of its results is set, and none if it has passed.
type junitCase struct {
	// Class groups cases in the views of CI systems.
	Class string `xml:"classname,attr"`
	// Name identifies the case within its class.
	Name string `xml:"name,attr"`
	// Time is the duration in seconds.
	Time string `xml:"time,attr"`
	// Failure is set for a FAIL.
	Failure *junitResult `xml:"failure"`
	// Error is set for work that was not completed.
	Error *junitResult `xml:"error"`
	// Skipped is set for UNKNOWN and INCONCLUSIVE.
	Skipped *junitResult `xml:"skipped"`
}

// junitResult explains why a case has not passed.
type junitResult struct {
	// Message is the reason, in one line.
	Message string `xml:"message,attr"`
	// Text is the body of the element, such as a replay command.
	Text string `xml:",chardata"`
}

// Add adds a test case. FAIL is a failure; UNKNOWN and INCONCLUSIVE are skipped, with the reason.
func (j *JUnit) Add(class, name string, seconds float64, v checker.Verdict, reason, text string) {
	c := junitCase{Class: class, Name: name, Time: fmt.Sprintf("%.3f", seconds)}
	if v == checker.FAIL {
		j.Failures++
		c.Failure = &junitResult{Message: reason, Text: text}
	} else if v != checker.OK {
		j.Skipped++
		c.Skipped = &junitResult{Message: string(v) + ": " + reason, Text: text}
	}
	j.Tests++
	j.seconds += seconds
	j.Cases = append(j.Cases, c)
}

// AddError adds a test case for work that was not completed.
func (j *JUnit) AddError(class, name, reason string) {
	j.Add(class, name, 0, checker.OK, "", "")
	j.Errors++
	j.Cases[len(j.Cases)-1].Error = &junitResult{Message: reason}
}

// Write replaces a file with the report.
func (j *JUnit) Write(file string) error {
	j.Time = fmt.Sprintf("%.3f", j.seconds)
	text, err := xml.MarshalIndent(j, "", "  ")
	if err != nil {
		return err
	}
	return harness.ReplaceFile(file, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "%s%s\n", xml.Header, text)
		return err
	})
}

// annotate prints a failure as a workflow command when the program runs in GitHub Actions.
func annotate(w io.Writer, s *harness.Summary) {
	if os.Getenv("GITHUB_ACTIONS") != "true" {
		return
	}
	level := "warning"
	if s.Verdict == checker.FAIL {
		level = "error"
	}
	// A workflow command is one line, in which ":" and "," delimit the properties.
	escape := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A").Replace
	title := strings.NewReplacer(":", "%3A", ",", "%2C").Replace(escape(s.Kind))
	fmt.Fprintf(w, "::%s title=%s::%s\n", level, title, escape(s.Reason()+"\n"+s.Replay))
}
