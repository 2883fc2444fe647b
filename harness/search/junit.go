package search

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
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
	// Errors counts the cases that are INCONCLUSIVE, or were not completed.
	Errors int `xml:"errors,attr"`
	// Skipped counts the cases that are known or documented.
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
	// Error is set for INCONCLUSIVE, and for work that was not completed.
	Error *junitResult `xml:"error"`
	// Skipped is set for a known or documented failure.
	Skipped *junitResult `xml:"skipped"`
}

// junitResult explains why a case has not passed.
type junitResult struct {
	// Message is the reason, in one line.
	Message string `xml:"message,attr"`
	// Text is the body of the element, such as a replay command.
	Text string `xml:",chardata"`
}

// Add adds a test case. FAIL is a failure; INCONCLUSIVE is an error.
func (j *JUnit) Add(class, name string, seconds float64, v checker.Verdict, reason, text string) {
	c := junitCase{Class: class, Name: name}
	if v == checker.FAIL {
		c.Failure = &junitResult{Message: reason, Text: text}
	} else if v != checker.OK {
		c.Error = &junitResult{Message: string(v) + ": " + reason, Text: text}
	}
	j.addCase(c, seconds)
}

// addCase adds a test case with its duration, and counts it.
func (j *JUnit) addCase(c junitCase, seconds float64) {
	c.Time = fmt.Sprintf("%.3f", seconds)
	switch {
	case c.Failure != nil:
		j.Failures++
	case c.Error != nil:
		j.Errors++
	case c.Skipped != nil:
		j.Skipped++
	}
	j.Tests++
	j.seconds += seconds
	j.Cases = append(j.Cases, c)
}

// AddFindings adds a test case for each finding that is not fixed. Those that do not affect the
// verdict are skipped, with the reason.
func (j *JUnit) AddFindings(all Findings) {
	for _, f := range all.Grouped() {
		if f.IsFixed() {
			continue
		}
		e := f.Example
		name := strings.TrimSpace(f.Title() + " " + f.Link)
		reason := fmt.Sprintf("%s, %s, such as %s: %s", f.Label(), phrase.Plural(f.Runs, "run"), e.Title, e.Reason)
		if f.affectsVerdict() {
			j.Add("findings", name, 0, f.Verdict, reason, e.Replay)
			continue
		}
		j.AddSkipped("findings."+string(f.Status), name, reason, e.Replay)
	}
}

// AddSkipped adds a test case that does not count.
func (j *JUnit) AddSkipped(class, name, reason, text string) {
	j.addCase(junitCase{Class: class, Name: name, Skipped: &junitResult{Message: reason, Text: text}}, 0 /* seconds */)
}

// AddError adds a test case for work that was not completed.
func (j *JUnit) AddError(class, name, reason string) {
	j.addCase(junitCase{Class: class, Name: name, Error: &junitResult{Message: reason}}, 0 /* seconds */)
}

// Write replaces a file with the report.
func (j *JUnit) Write(file string) error {
	j.Time = fmt.Sprintf("%.3f", j.seconds)
	text, err := xml.MarshalIndent(j, "", "  ")
	if err != nil {
		return err
	}
	return runs.ReplaceFile(file, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "%s%s\n", xml.Header, phrase.EscapeControls(string(text)))
		return err
	})
}
