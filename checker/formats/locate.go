package formats

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// locate annotates violations with the positions of their operations in the file.
func (f *File) locate(r *checker.Result) {
	for i := range r.Violations {
		v := &r.Violations[i]
		reason := slices.Index(r.Reasons, v.Message)
		v.Notes = append(v.Notes, make([]string, max(0, len(v.Ops)-len(v.Notes)))...)
		for n, o := range v.Ops {
			if o.Client == checker.Start {
				continue
			}
			at := f.position(&o)
			v.Notes[n] = strings.TrimPrefix(v.Notes[n]+"; "+at, "; ")
			if o.Outcome != checker.Ok && o.Err != "" {
				v.Notes[n] += "; error: " + o.Err
			}
			if v.Wrong == o.ID && o.ID != 0 {
				v.Message += ". The first invalid result is in " + at
			}
		}
		if v.Count > 1 {
			v.Message += fmt.Sprintf("; %d results are invalid", v.Count)
		}
		if reason >= 0 {
			r.Reasons[reason] = v.Message
		}
	}
}

// position formats the line and the index of the last event of an operation.
func (f *File) position(o *checker.Op) string {
	var buf checker.OpBuffer
	for i := 0; f.ops != nil && i < f.ops.Len(); i++ {
		at := (max(o.ID-1, 0) + i) % f.ops.Len() // IDs usually number the lines of Ordeal's format
		if got := f.ops.At(at, &buf); got.ID == o.ID && got.Client == o.Client && got.Invoke == o.Invoke &&
			got.Key == o.Key {
			next, _ := slices.BinarySearchFunc(f.lineRuns, at+1, func(run lineRun, index int) int {
				return run.first - index
			})
			return fmt.Sprintf("line %d", at+f.lineRuns[next-1].offset)
		}
	}
	if f.ops != nil {
		return "an unknown line"
	}
	last := f.calls[o.ID-1].lastPos()
	if last.index == none {
		return fmt.Sprintf("line %d%s", last.line, f.ofFile(last.file))
	}
	return fmt.Sprintf("line %d%s (:index %d)", last.line, f.ofFile(last.file), last.index)
}
