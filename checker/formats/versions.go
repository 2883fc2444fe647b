package formats

import (
	"slices"

	"ordeal/checker"
	"ordeal/checker/revision"
)

// revisions returns the operations of h, which is the history of f after any initial values, with
// their revisions and the scope of those. It returns nil if the file has no revisions.
func (f *File) revisions(h checker.Operations) ([]revision.Op, revision.Scope) {
	if f.ops != nil {
		return revision.FromHistory(h), revision.Store
	}
	scope := revision.Store
	r := convert{f: f}
	if r.values, _ = f.shape(); r.values.versioned() {
		scope = revision.Key
	} else if !slices.ContainsFunc(f.calls, func(c call) bool { return c.revision != nil }) {
		return nil, scope
	}
	ops := make([]revision.Op, h.Len())
	for i := range ops {
		o, plain := &ops[i], *h.At(i, nil)
		if o.Op = plain; plain.Client == checker.Start {
			continue
		}
		c := &f.calls[plain.ID-1]
		if c.revision == nil {
			if scope == revision.Key {
				o.Revision, o.HasRevision = r.versionOf(c)
			}
			continue
		}
		*o = *c.revision
		o.Op, o.Revision = plain, c.revision.Revision
		if !c.revision.Current() && plain.Return != checker.Never { // File.history has hidden it
			o.Outcome = c.outcome
		}
		if c.revision.Kind != "" {
			o.Kind, o.Swapped = c.revision.Kind, c.revision.Swapped
		}
	}
	return ops, scope
}

// versionOf returns the version in the value of an operation, and reports whether there is one.
func (r *convert) versionOf(c *call) (int64, bool) {
	_, in, out, err := r.key(c)
	if out.pair() {
		in = out
	}
	if err != nil || c.outcome != checker.Ok || !in.pair() || in.items[0].kind == kindNil {
		return 0, false
	}
	n, ok := in.items[0].number()
	return n, ok && n >= 0
}
