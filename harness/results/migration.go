package results

import (
	"bytes"
	"encoding/json"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/search"
)

// The earlier formats of StateFile. Those that are not named here only lack some keys.
const (
	// formatOldest is the first one whose findings keep new failures apart from known ones. In it, one
	// passing replay counted as a fix.
	formatOldest = 4
	// formatWithoutKnown lacks Tally.Known, and has counted the changes under load differently.
	formatWithoutKnown = 6
)

// migrateKeys returns the text of a StateFile without the keys that have been renamed or are no longer counted.
func migrateKeys(text []byte) ([]byte, error) {
	var state map[string]any
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if err := dec.Decode(&state); err != nil {
		return nil, err
	}
	tally, _ := state["tally"].(map[string]any)
	if excused, ok := tally["explained"]; ok {
		tally["excused"] = excused
	}
	delete(tally, "explained")
	delete(tally, "outage")
	coverage, _ := tally["coverage"].(map[string]any)
	blocks, _ := coverage["blocks"].([]any)
	for _, element := range blocks {
		block, _ := element.(map[string]any)
		delete(block, "guard")
	}
	return json.Marshal(state)
}

// migrate converts a valid state of an earlier format to the current one.
func (s *Shard) migrate() {
	format := s.Format
	s.Format, s.isMigrated = Format, true
	s.mergeStoredVerdicts()
	for _, f := range s.Findings {
		if format == formatOldest && f.Status == known.StatusNew && f.History.Fixed == "its saved run now passes" {
			f.History.Fixed = ""
		}
	}
	if format > formatWithoutKnown {
		return
	}
	s.Tally.Overlaps, s.Tally.Changes, s.Tally.Unobserved = nil, nil, nil
	s.Tally.Known = map[string]int{}
	for _, f := range s.Findings { // all runs of a finding count for the workload of its example
		if workload := f.Example.Workload; f.Status != known.StatusNew {
			s.Tally.Known[workload] = min(s.Tally.Known[workload]+f.Runs, s.Tally.Runs[workload][checker.FAIL])
		}
	}
}

// mergeStoredVerdicts joins the counts and the findings that differ only in verdicts that are now the same;
// see checker.StoredVerdict.
func (s *Shard) mergeStoredVerdicts() {
	for workload, stored := range s.Tally.Runs {
		counts := map[checker.Verdict]int{}
		for verdict, n := range stored {
			counts[checker.StoredVerdict(verdict)] += n
		}
		s.Tally.Runs[workload] = counts
	}
	var merged search.Findings
	for _, f := range s.Findings {
		f.Verdict = checker.StoredVerdict(f.Verdict)
		if sum, isFirst := merged.Merge(*f); !isFirst {
			mergeHistory(sum, *f)
		}
	}
	s.Findings = merged
}
