package formats

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// locate annotates violations with the positions of their operations in the file. It modifies r in
// place. Initial values have no position and are left alone.
func locate(r *checker.Result, position func(*checker.Op) string) {
	for i := range r.Violations {
		v := &r.Violations[i]
		message := v.Message
		// Notes is parallel to Ops, but may be shorter.
		for len(v.Notes) < len(v.Ops) {
			v.Notes = append(v.Notes, "")
		}
		for n, o := range v.Ops {
			if o.Client == checker.Start {
				continue
			}
			at := position(&o)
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
		r.Reword(message, v.Message)
	}
}

// position formats the line and the index of the last event of an operation. The ID of o must be
// its 1-based index in f.calls, unless the file has Ordeal's own format.
func (f *File) position(o *checker.Op) string {
	if f.native != nil {
		return f.nativePosition(o)
	}
	return f.formatPosition(f.calls[o.ID-1].lastPos())
}

// formatPosition formats the line, the file and the index of an event.
func (f *File) formatPosition(last eventPos) string {
	if last.index == none {
		return fmt.Sprintf("line %d%s", last.line, f.ofFile(last.file))
	}
	return fmt.Sprintf("line %d%s (:index %d)", last.line, f.ofFile(last.file), last.index)
}

// nativePosition formats the line of an operation in a file of Ordeal's own format. The file
// supplies the IDs, which need not be unique, so the client, the invocation time and the key must
// match too.
func (f *File) nativePosition(o *checker.Op) string {
	var buf checker.OpBuffer
	for i := range f.native.Len() {
		// IDs usually number the lines, so the search starts there and wraps around.
		at := (max(o.ID-1, 0) + i) % f.native.Len()
		got := f.native.At(at, &buf)
		if got.ID != o.ID || got.Client != o.Client || got.Invoke != o.Invoke || got.Key != o.Key {
			continue
		}
		// next is the first run that starts after the operation.
		next, _ := slices.BinarySearchFunc(f.lineRuns, at+1, func(run lineRun, index int) int {
			return run.first - index
		})
		return fmt.Sprintf("line %d", at+f.lineRuns[next-1].offset)
	}
	return "an unknown line"
}
