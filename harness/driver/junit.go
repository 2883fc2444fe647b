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
	XMLName  xml.Name    `xml:"testsuite"`
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Errors   int         `xml:"errors,attr"`
	Skipped  int         `xml:"skipped,attr"`
	Time     string      `xml:"time,attr"`
	Cases    []junitCase `xml:"testcase"`
	seconds  float64
}

type junitCase struct {
	Class   string       `xml:"classname,attr"`
	Name    string       `xml:"name,attr"`
	Time    string       `xml:"time,attr"`
	Failure *junitResult `xml:"failure"`
	Error   *junitResult `xml:"error"`
	Skipped *junitResult `xml:"skipped"`
}

type junitResult struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// Add adds a test case. FAIL is a failure; UNKNOWN and INCONCLUSIVE are skipped, with the reason.
func (j *JUnit) Add(class, name string, seconds float64, v checker.Verdict, reason, text string) {
	c := junitCase{Class: class, Name: name, Time: fmt.Sprintf("%.3f", seconds)}
	if v == checker.FAIL {
		j.Failures, c.Failure = j.Failures+1, &junitResult{reason, text}
	} else if v != checker.OK {
		j.Skipped, c.Skipped = j.Skipped+1, &junitResult{string(v) + ": " + reason, text}
	}
	j.Tests, j.seconds, j.Cases = j.Tests+1, j.seconds+seconds, append(j.Cases, c)
}

// AddError adds a test case for work that was not completed.
func (j *JUnit) AddError(class, name, reason string) {
	j.Add(class, name, 0, checker.OK, "", "")
	j.Errors, j.Cases[len(j.Cases)-1].Error = j.Errors+1, &junitResult{Message: reason}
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
	escape := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A").Replace
	title := strings.NewReplacer(":", "%3A", ",", "%2C").Replace(escape(s.Kind))
	fmt.Fprintf(w, "::%s title=%s::%s\n", level, title, escape(s.Reason()+"\n"+s.Replay))
}
