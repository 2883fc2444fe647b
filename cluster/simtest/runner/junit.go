package runner

import (
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"strings"

	"ordeal/checker"
)

// JUnit's format, as CI systems read it: a suite of cases, of which one may have failed, or have been skipped.
type (
	junitSuite struct {
		XMLName  xml.Name    `xml:"testsuite"`
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Skipped  int         `xml:"skipped,attr"`
		Time     string      `xml:"time,attr"`
		Cases    []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Class   string       `xml:"classname,attr"`
		Name    string       `xml:"name,attr"`
		Time    string       `xml:"time,attr"`
		Failure *junitResult `xml:"failure"`
		Skipped *junitResult `xml:"skipped"`
	}
	junitResult struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
)

// add adds a case. A FAIL is a failure; what could not be judged is skipped, with the reason.
func (s *junitSuite) add(class, name string, seconds float64, v checker.Verdict, why, text string) {
	c := junitCase{Class: class, Name: name, Time: fmt.Sprintf("%.3f", seconds)}
	switch v {
	case checker.OK:
	case checker.FAIL:
		s.Failures++
		c.Failure = &junitResult{why, text}
	default:
		s.Skipped++
		c.Skipped = &junitResult{string(v) + ": " + why, text}
	}
	s.Tests++
	s.Cases = append(s.Cases, c)
}

func (s *junitSuite) text() ([]byte, error) {
	b, err := xml.MarshalIndent(s, "", "  ")
	return append([]byte(xml.Header), append(b, '\n')...), err
}

// JUnit returns runs as a test report that CI systems read, one case a run.
func JUnit(results []Result) ([]byte, error) {
	s := junitSuite{Name: "ordeal"}
	total := 0.0
	for _, r := range results {
		if r.Summary == nil {
			s.add(r.Config.Workload, r.Config.Name(), 0, checker.INCONCLUSIVE, "the run was not finished", "")
			continue
		}
		total += r.Summary.WallS
		s.add(r.Config.Workload, r.Config.Name(), r.Summary.WallS, r.Summary.Verdict, Reasons(r.Summary), ReplayLine(r.Config))
	}
	s.Time = fmt.Sprintf("%.3f", total)
	return s.text()
}

// junit is the night for CI: a case for each workload's runs, and one for each kind of failure that is not fixed.
func (s NightSummary) junit() ([]byte, error) {
	suite := junitSuite{Name: "ordeal nightly", Time: fmt.Sprintf("%.3f", s.Elapsed.Seconds())}
	for _, r := range s.Runs {
		suite.add("runs", fmt.Sprintf("%s: %d runs", r.Workload, r.All()), 0, checker.OK, "", "")
	}
	for _, f := range s.Failures {
		if f.Status != FailureFixed {
			suite.add(f.Status, f.Kind, f.WallS, f.Verdict, f.Reason, f.Replay)
		}
	}
	return suite.text()
}

// annotationsMax is how many annotations are printed: GitHub shows ten errors of a step.
const annotationsMax = 10

// annotated says whether a CI system reads annotations in what is printed.
func annotated() bool { return os.Getenv("GITHUB_ACTIONS") == "true" }

// annotate prints a failure so that GitHub shows it beside the code.
func annotate(w io.Writer, v checker.Verdict, kind, text string) {
	level := "warning"
	if v == checker.FAIL {
		level = "error"
	}
	// What ends a line or a title has to be escaped.
	data := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A")
	title := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C")
	fmt.Fprintf(w, "::%s title=%s::%s\n", level, title.Replace(kind), data.Replace(text))
}
