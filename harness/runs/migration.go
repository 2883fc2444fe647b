package runs

import (
	"encoding/json"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/internal/retired"
)

// Migrate converts the names of faults and options in a stored configuration, which an earlier build
// may have written.
func (c *Config) Migrate() {
	c.Nemesis = retired.Selection(c.Nemesis)
	c.Schedule = retired.Plan(c.Schedule)
	if layers := retired.TakeLayers(c.Options); len(layers) > 0 {
		c.Options[WithoutOption] = strings.Join(layers, ",")
	}
	if election, err := time.ParseDuration(c.Options["election"]); err == nil && c.Election == 0 {
		c.Election = election
		delete(c.Options, "election")
	}
}

// DecodeSummary decodes the contents of a SummaryFile of any build, without validating them.
func DecodeSummary(text []byte) (*Summary, error) {
	var stored struct {
		Summary
		Explained map[string]int `json:"explained"` // the former name of Excused
	}
	if err := json.Unmarshal(text, &stored); err != nil {
		return nil, err
	}
	s := &stored.Summary
	if s.Excused == nil {
		s.Excused = stored.Explained
	}
	s.Verdict = checker.StoredVerdict(s.Verdict)
	s.Schedule = retired.Plan(s.Schedule)
	s.Config.Migrate()
	return s, nil
}
