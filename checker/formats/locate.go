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
			location, end := f.positions(&o)
			if o.Outcome != checker.Ok && o.Err != "" {
				location = joinNonEmpty("; ", location, "error: "+o.Err)
			}
			if v.Notes[n] = joinNonEmpty("; ", v.Notes[n], location); v.Wrong == o.ID && o.ID != 0 && end != "" {
				v.Message += ". The first invalid result is in " + end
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

// joinNonEmpty joins the parts that are not empty.
func joinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

// positions formats where an operation appears in the file. The first result covers the invocation
// and the completion, and the second covers only the completion. The results are "" if the position
// is unknown.
func (f *File) positions(o *checker.Op) (both, end string) {
	if f.ops != nil {
		return f.lineOf(o), f.lineOf(o)
	}
	c := f.calls[o.ID-1]
	span := func(name string, began, ended int32) string {
		if c.returnPos.line == 0 {
			return fmt.Sprintf("%s %d, never completed", name, began)
		}
		return fmt.Sprintf("%s %d and %d", name, began, ended)
	}
	end = fmt.Sprintf("line %d", c.returnPos.line)
	// The operation's timestamps may already be line numbers or indexes; do not repeat them.
	_, timeless := checker.FilePosition(o.Invoke)
	byLine := o.Invoke == checker.AtLine(int(c.invokePos.line))
	if !byLine {
		both = map[bool]string{true: end, false: span("lines", c.invokePos.line, c.returnPos.line)}[c.returnPos.line == c.invokePos.line]
	}
	if c.invokePos.index != none && (byLine || !timeless) {
		both = joinNonEmpty(", ", both, span(":index", c.invokePos.index, c.returnPos.index))
	}
	if len(f.files) > 1 {
		both, end = joinNonEmpty(", ", both, f.files[c.invokePos.file]), end+" of "+f.files[c.returnPos.file]
	}
	if c.returnPos.index != none {
		end += fmt.Sprintf(" (:index %d)", c.returnPos.index)
	}
	return both, end
}

// lineOf returns the line of an operation in a JSONL file, or "".
func (f *File) lineOf(o *checker.Op) string {
	var buf checker.OpBuffer
	for i := range f.lines {
		at := (max(o.ID-1, 0) + i) % len(f.lines) // IDs usually number the lines
		got := f.ops.At(at, &buf)
		if got.ID == o.ID && got.Client == o.Client && got.Invoke == o.Invoke && got.Kind == o.Kind && got.Key == o.Key {
			return fmt.Sprintf("line %d", f.lines[at])
		}
	}
	return ""
}
