package formats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// An option that describes the file either takes effect or is refused. The code that applies an
// option records it in File.applied, so a reader that does not support it refuses it by default.

// mapping identifies an option, or one pair of -fields or -ops.
type mapping struct {
	flag string
	// name is the name in the file, or "" for a flag without pairs.
	name string
}

// rejectUnapplied returns an error for the first option that had no effect on the check.
func (f *File) rejectUnapplied() error {
	if f.Broken != nil && !f.Broken.Truncated {
		return nil // the option may apply to the unread part
	}
	const problem = "matches nothing that it can apply to in this history; remove it"
	for _, name := range slices.Sorted(maps.Keys(f.declared)) {
		if !f.applied[mapping{flag: "fields", name: name}] {
			return fmt.Errorf("-fields: %s=%s %s", fieldTable[f.declared[name]].name, name, problem)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.renamed)) {
		if !f.applied[mapping{flag: "ops", name: name}] {
			return fmt.Errorf("-ops: %s=%s %s", name, f.renamed[name], problem)
		}
	}
	if (f.initialText() != "" || f.Initial == anyInitial) && !f.applied[mapping{flag: "initial"}] {
		return fmt.Errorf("-initial=%s %s", f.Initial, problem)
	}
	if (f.Values.isKeyed() || f.Values.isVersioned()) && !f.valuesSplit {
		return fmt.Errorf("-values=%s %s", f.Values, problem)
	}
	return nil
}

// applyDeclared reports whether -fields gives name the meaning. If so, the pair counts as applied.
func (f *File) applyDeclared(name string, means field) bool {
	if f.declared[name] != means {
		return false
	}
	f.applied[mapping{flag: "fields", name: name}] = true
	return true
}

// renaming returns the pair of -ops that matches a scalar. means is "" if there is none.
func (f *File) renaming(v *value) (name, means string) {
	name = strings.TrimPrefix(v.text, ":")
	if len(f.renamed) > 0 && f.renamed[name] == "" {
		name = plainWord(v)
	}
	if means = f.renamed[name]; means != "" {
		name = strings.Clone(name) // File.applied outlives the input buffer
	}
	return name, means
}

// failureMapping returns the pair of -ops for the failures of an operation, which the pair may name
// by any synonym. means is an observation or the type of a completion, or "" if no pair applies.
func (f *File) failureMapping(op *word) (name, means string) {
	for _, name := range slices.Sorted(maps.Keys(f.renamed)) {
		prefix, isFailure := strings.CutSuffix(name, failedSuffix)
		spelled := stringOf(prefix)
		_, renamed := f.renaming(&spelled)
		named := newWord(cmp.Or(renamed, plainWord(&spelled)))
		matches := prefix == op.f || named.f == op.f || (named.kind == op.kind && op.kind != "")
		means := f.renamed[name]
		switch {
		case !isFailure || !matches:
		case observingKinds[means] == nil:
			return name, outcomeWords[means]
		case slices.Contains(observingKinds[means], op.kind):
			return name, means
		}
	}
	return op.f + failedSuffix, ""
}

// renames reports whether -fields or -ops gives another meaning to a name in the file.
func (f *File) renames() bool {
	renamesField := func(means field) bool { return means != fieldIgnored }
	renamesOp := func(name string) bool { return !strings.HasSuffix(name, failedSuffix) }
	return slices.ContainsFunc(slices.Sorted(maps.Values(f.declared)), renamesField) ||
		slices.ContainsFunc(slices.Sorted(maps.Keys(f.renamed)), renamesOp)
}
