package driver

import (
	"path/filepath"
	"regexp"
	"slices"

	"ordeal/harness"
)

// knownCounts counts the runs of a search that have known failures, by the entry of Config.Known or
// by the documented kind.
type knownCounts map[string]int

// add counts a run, and prints a line for the first occurrence of each known failure. To bound the
// disk space, it removes the directory of a later occurrence as if the run had passed.
//
// It clears s.RunDir if it removes the directory. The error is that of the removal.
func (counts knownCounts) add(d *Driver, s *harness.Summary) (err error) {
	names := s.Matched
	first := false
	if s.Known == harness.KnownDocumented {
		names = append(slices.Clone(names), "documented ("+s.Kind+")")
	}
	for _, name := range names {
		counts[name]++
		if counts[name] == 1 {
			first = true
			d.Console.Line("known failure: %s: first in %s (%s)",
				name, s.Title(), filepath.Join(s.RunDir, harness.ReportFile))
		}
	}
	if first && s.Known == harness.KnownDocumented {
		d.Console.Line("  %s", Wrap(Clip(s.Reason(), headlineMax), lineWidth, 2))
	}

	repeated := s.Known != "" && !first
	if repeated && s.Config.FailedOnly && s.RunDir != "" {
		err = harness.RemoveRun(s.RunDir)
		s.RunDir = ""
	}
	return err
}

// notes returns a line for each entry of Config.Known, and the flags that would pass over the first
// of the other failures.
func (counts knownCounts) notes(d *Driver, failures Failures) (lines []string) {
	for _, entry := range d.Known {
		if counts[entry] == 0 {
			lines = append(lines, "known failure: "+entry+": never matched")
		} else {
			lines = append(lines, "known failure: "+entry+": "+plural(counts[entry], "run"))
		}
	}
	if len(failures) > 0 && len(failures[0].Unlisted) > 0 {
		line := "to pass over the first failure below:"
		for _, name := range failures[0].Unlisted {
			// The flag takes a pattern, so the name is quoted and anchored to match only itself.
			line += " -known=" + harness.ShellQuote("^"+regexp.QuoteMeta(name)+"$")
		}
		lines = append(lines, line)
	}
	return lines
}
