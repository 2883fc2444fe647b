package formats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/checker/revision"
)

// A revision counts the changes of a whole store, as in etcd. A version counts the changes of one
// key. Files use both words for both things, so this file infers the scope from the fields that
// occur, and reports no violation that the other scope would explain.

// requestFields maps a field to its meaning in a request, where that differs from its meaning in a
// response.
var requestFields = [fieldCount]field{fieldRevision: fieldAsOf, fieldModified: fieldAsOf, fieldVersion: fieldIfVersion}

// revisions returns the revisions and versions in a row, or nil. Negative numbers are treated as
// absent.
func (w *row) revisions() (all map[field]int64) {
	for f := fieldRevision; f <= fieldIfVersion; f++ {
		if w.values[f] == nil {
			continue
		} else if n, err := strconv.ParseInt(w.values[f].text, 10, 64); err != nil {
			w.markUnknown(f)
		} else if n >= 0 && all == nil {
			all = map[field]int64{f: n}
		} else if n >= 0 {
			all[f] = n
		}
	}
	return all
}

// readRevisions sets the revisions of calls from their fields. If a file has only versions, they
// are per key.
func (r *reader) readRevisions() {
	// varies stays false if every line has the same version and no other revision field. Such a
	// field is more likely the version of the file format.
	var compacts, varies bool
	reported := map[field]bool{}
	for _, c := range r.calls {
		for f := fieldRevision; f <= fieldVersion && c.responseRevisions != nil; f++ {
			if c.responseRevisions[f] > 0 {
				reported[f] = true
			}
		}
		compacts = compacts || c.kind == checker.Compact
		varies = varies || len(c.responseRevisions) != 1 ||
			c.responseRevisions[fieldVersion] != r.calls[0].responseRevisions[fieldVersion] ||
			!r.wholeOps && !maps.Equal(c.requestRevisions, c.responseRevisions)
	}
	if len(reported) != 1 || compacts { // these fix the scope of the numbers
		r.revisionField = ""
	}
	store := reported[fieldRevision] || reported[fieldModified]
	for _, c := range r.calls {
		if c.requestRevisions == nil && c.responseRevisions == nil && c.kind != checker.Compact {
			continue
		} else if !varies && reported[fieldVersion] {
			r.skip(c.line(), Unchecked{
				What:   "versions",
				Reason: "the value is identical on all lines, so it is not a per-key version",
			})
			continue
		}
		r.versioned = !store
		c.setRevision(store)
		if compacts && c.revision.AsOf > 0 && strings.Contains(orNilValue(c.errValue).String(), "compacted") {
			// In a file without compactions, the store may have compacted automatically.
			c.outcome = checker.Ok
			c.noValue = false
			c.revision.Compacted = true
		}
	}
}

// checkRevisions checks ops in the given scope. Unless -fields declares its meaning, a revision may
// count per key, and a version may count across keys. A violation that disappears in the other
// scope counts as unchecked input.
func (f *File) checkRevisions(ops []revision.Op, scope revision.Scope, opts checker.Options) checker.Result {
	r := revision.Check(ops, scope, opts)
	if r.Verdict != checker.FAIL || f.revisionField == "" {
		return r
	}
	for i := range ops {
		dropVersions(ops[i].Seen)
	}
	other := map[revision.Scope]revision.Scope{revision.Store: revision.Key, revision.Key: revision.Store}[scope]
	if revision.Check(ops, other, opts).Verdict != checker.FAIL {
		flag := func(s revision.Scope) string { return fmt.Sprintf("-fields=%s=%s", s, f.revisionField) }
		f.skip(0, Unchecked{
			What:         fmt.Sprintf("the scope of field %q", f.revisionField),
			CouldExplain: true,
			Flag:         flag(other),
			Reason: fmt.Sprintf("a revision counts across keys and a version per key; if it is a %s: %s",
				scope, f.command(flag(scope))),
		})
	}
	return r
}

// dropVersions makes the versions in seen unknown, and reports whether there were any.
func dropVersions(seen []revision.Condition) (dropped bool) {
	for i := range seen {
		dropped = dropped || seen[i].Version > 0
		seen[i].Version = 0
	}
	return dropped
}

// setRevision sets c.revision from the fields of the call. store is set if the file has store-wide
// revisions. Otherwise the version of a key serves as its revision.
func (c *call) setRevision(store bool) {
	n := map[field]int64{}
	o := &revision.Op{}
	kind := c.kind
	maps.Copy(n, c.responseRevisions)
	for f := fieldRevision; f <= fieldIfVersion; f++ {
		// If the response to a put only echoes the number in the request, the client chose the
		// version to write. In all other cases, a number in the request refers to an existing
		// state.
		if v, ok := c.requestRevisions[f]; ok && (v != n[f] || v == 0 || kind != checker.Put) {
			maps.DeleteFunc(n, func(g field, w int64) bool { return g == f && w == v })
			n[cmp.Or(requestFields[f], f)] = v
		}
	}
	c.revision, o.Revision = o, n[fieldRevision]
	asOf := cmp.Or(n[fieldAsOf], n[fieldIfVersion])
	if _, ok := n[fieldVersion]; !store {
		o.Revision = n[fieldVersion]
		o.HasRevision = ok && (n[fieldVersion] > 0 || !c.out.isAbsent())
	} else if kind.Writes() {
		o.Revision = cmp.Or(o.Revision, n[fieldModified])
	}
	o.HasRevision = o.HasRevision || o.Revision > 0
	o.Seen = []revision.Condition{{Modified: n[fieldModified], Version: n[fieldVersion]}}
	_, onRevision := n[fieldAsOf]
	_, onVersion := n[fieldIfVersion]
	switch {
	case kind == checker.Compact: // it takes the form of a scan, which needs no key
		o.Kind, o.AsOf = kind, cmp.Or(asOf, c.in.integer(), o.Revision)
		c.word, c.key, c.in = scanWord, nil, mapOf()
	case !kind.Writes():
		o.AsOf = asOf
	case onVersion && store:
		o.If = &revision.Condition{Version: asOf}
	case onVersion || onRevision:
		o.If = &revision.Condition{Modified: asOf}
	}
	if o.If != nil && kind == checker.CAS && !c.in.isPair() {
		c.word = writeWord // it has no expected value
	}
}

// revisions returns the operations of h with their revisions, and the scope of those revisions. h
// is the history of f, including any initial values. The result is nil if the file has no
// revisions.
func (f *File) revisions(h checker.Operations) ([]revision.Op, revision.Scope) {
	if f.ops != nil {
		return revision.FromHistory(h), revision.Store
	}
	scope := revision.Store
	if f.versioned {
		scope = revision.Key
	} else if !f.hasRevisions || !slices.ContainsFunc(f.calls, func(c *call) bool { return c.revision != nil }) {
		return nil, scope
	}
	ops := make([]revision.Op, h.Len())
	for i := range ops {
		o, plain := &ops[i], *h.At(i, nil)
		o.Op = plain
		if plain.Client == checker.Start || f.calls[plain.ID-1].revision == nil {
			continue
		}
		c := f.calls[plain.ID-1]
		*o = *c.revision
		o.Op = plain
		o.Revision = c.revision.Revision
		o.Found = plain.Found || c.revision.Found
		if !c.revision.Current() && plain.Return != checker.Never {
			// File.history replaced the outcome with Unknown
			o.Outcome = c.outcome
		}
		if c.revision.Kind != "" {
			o.Kind, o.Swapped = c.revision.Kind, c.revision.Swapped
		}
	}
	return ops, scope
}

// splitVersion removes the version from an argument and a result of the form [version value], and
// stores it in c.revision.
func (cv *converter) splitVersion(c *call, in, out *value) (_, _ *value) {
	version := nilValue
	if in.isPair() {
		version, in = in.item(0), in.item(1)
	}
	if out.isPair() {
		version, out = out.item(0), out.item(1)
	}
	if n, ok := version.number(); ok && n >= 0 && c.outcome == checker.Ok && c.revision == nil {
		c.revision = &revision.Op{Op: checker.Op{Revision: n}, HasRevision: true}
		cv.f.versioned = true
	}
	return in, out
}
