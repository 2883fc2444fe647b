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
// absent. A value that is not an integer is marked as an unknown field.
func (w *row) revisions() (all map[field]int64) {
	for f := fieldRevision; f <= fieldIfVersion; f++ {
		if w.values[f] == nil {
			continue
		}
		n, err := strconv.ParseInt(w.values[f].text, 10, 64)
		if err != nil {
			w.markUnknown(f)
			continue
		}
		if n < 0 {
			continue
		}
		if all == nil {
			all = map[field]int64{}
		}
		all[f] = n
	}
	return all
}

// readRevisions sets the revisions of calls from their fields. If a file has only versions, they
// are per key.
//
// It must run after all calls have been read, since the meaning of a field depends on which other
// fields occur in the file.
func (r *reader) readRevisions() {
	// varies stays false if every line has the same version and no other revision field. Such a
	// field is more likely the version of the file format.
	varies := false
	compacts := false
	reported := map[field]bool{}
	for _, c := range r.calls {
		for f := fieldRevision; f <= fieldVersion && c.responseRevisions != nil; f++ {
			if c.responseRevisions[f] > 0 {
				reported[f] = true
			}
		}
		compacts = compacts || c.kind == checker.Compact
		sameVersion := len(c.responseRevisions) == 1 &&
			c.responseRevisions[fieldVersion] == r.calls[0].responseRevisions[fieldVersion]
		echoed := r.wholeOps || maps.Equal(c.requestRevisions, c.responseRevisions)
		varies = varies || !sameVersion || !echoed
	}

	if len(reported) != 1 || compacts { // these fix the scope of the numbers
		r.revisionField = ""
	}
	// Any revision in a response makes the numbers store-wide. Versions then only count the changes
	// of their keys.
	store := reported[fieldRevision] || reported[fieldModified]
	r.dropZeroRevisions()
	for _, c := range r.calls {
		if len(c.requestRevisions)+len(c.responseRevisions) == 0 && c.kind != checker.Compact {
			continue
		}
		if !varies && reported[fieldVersion] {
			r.skip(c.line(), Unchecked{
				Text:   "versions",
				Reason: "the value is identical on all lines, so it is not a per-key version",
			})
			continue
		}
		r.versioned = !store
		c.setRevision(store)
		comparesRevision := c.observation == mismatch && c.kind != checker.CAS
		if c.observation != "" && c.revision.Current() && !comparesRevision {
			c.revision = nil // the condition did not hold, and the failure has no revision
			continue
		}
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
//
// Such a violation is still returned: File.adjustVerdict decides later whether it stands. The
// versions in ops may be cleared.
func (f *File) checkRevisions(ops []revision.Op, scope revision.Scope, opts checker.Options) checker.Result {
	r := f.checkConditions(ops, scope, opts)
	if r.Verdict != checker.FAIL || f.revisionField == "" {
		return r
	}
	for i := range ops {
		dropVersions(ops[i].Seen)
	}

	other := revision.Store
	if scope == revision.Store {
		other = revision.Key
	}
	if revision.Check(ops, other, opts).Verdict != checker.FAIL {
		flag := func(s revision.Scope) string { return fmt.Sprintf("-fields=%s=%s", s, f.revisionField) }
		f.skip(0, Unchecked{
			Text:         fmt.Sprintf("the scope of field %q", f.revisionField),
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
//
// It may also change the kind of the call: a compaction becomes a scan, and a cas that is
// conditional only on a number becomes a write.
func (c *call) setRevision(store bool) {
	numbers := c.mergeRevisions()
	kind := c.kind
	o := &revision.Op{}
	c.revision = o

	o.Revision = numbers[fieldRevision]
	if !store {
		// Version 0 counts only with a value, since it also stands for an absent key.
		version, ok := numbers[fieldVersion]
		o.Revision = version
		o.HasRevision = ok && (version > 0 || !c.out.isAbsent())
	} else if kind.Writes() {
		o.Revision = cmp.Or(o.Revision, numbers[fieldModified])
	}

	o.HasRevision = o.HasRevision || o.Revision > 0
	o.Seen = []revision.Condition{{Modified: numbers[fieldModified], Version: numbers[fieldVersion]}}

	// A number in the request is the revision at which a read is served, or the condition of a
	// write.
	asOf := cmp.Or(numbers[fieldAsOf], numbers[fieldIfVersion])
	_, onRevision := numbers[fieldAsOf]
	_, onVersion := numbers[fieldIfVersion]
	switch {
	case kind == checker.Compact: // it takes the form of a scan, which needs no key
		o.Kind = kind
		o.AsOf = cmp.Or(asOf, c.in.integer(), o.Revision)
		c.word = scanWord
		c.key = nil
		c.in = mapOf()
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

// mergeRevisions returns the revision fields of the response, together with those of the request
// under their meanings in requestFields.
func (c *call) mergeRevisions() map[field]int64 {
	numbers := map[field]int64{}
	maps.Copy(numbers, c.responseRevisions)
	for f := fieldRevision; f <= fieldIfVersion; f++ {
		requested, ok := c.requestRevisions[f]
		if !ok {
			continue
		}
		// If the response to a put only echoes the number in the request, the client chose the
		// version to write. In all other cases, a number in the request refers to an existing
		// state.
		echoed := requested == numbers[f]
		if echoed && requested != 0 && c.kind == checker.Put {
			continue
		}
		if echoed {
			delete(numbers, f)
		}
		numbers[cmp.Or(requestFields[f], f)] = requested
	}
	return numbers
}

// revisions returns the operations of h with their revisions, and the scope of those revisions. h
// is the history of f, including any initial values. The result is nil if the file has no
// revisions.
func (f *File) revisions(h checker.Operations) ([]revision.Op, revision.Scope) {
	if f.native != nil {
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
		o := &ops[i]
		plain := *h.At(i, nil)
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
			// File.history replaced the outcome with Unknown.
			o.Outcome = c.outcome
		}
		if plain.Kind == checker.Get && c.failure.cause != causeUnknown {
			o.If = nil // checkSuspects has turned a failed write into a read
		}
		if c.revision.Kind != "" {
			o.Kind = c.revision.Kind
			o.Swapped = c.revision.Swapped
		}
		if o.If != nil && isRefusedWrite(&plain) {
			*o = revision.Op{Op: plain, If: o.If}
			o.Kind = checker.Compare
			o.Outcome = checker.Ok
		}
	}
	return ops, scope
}

// splitVersion removes the version from an argument and a result of the form [version value], and
// stores it in c.revision.
//
// The version of the result takes precedence. It is stored only for a successful call that has no
// revision yet. The results are the argument and the result without their versions.
func (cv *converter) splitVersion(c *call, in, out *value) (_, _ *value) {
	version := nilValue
	if in.isPair() {
		version = in.item(0)
		in = in.item(1)
	}
	if out.isPair() {
		version = out.item(0)
		out = out.item(1)
	}
	if n, ok := version.number(); ok && n >= 0 && c.outcome == checker.Ok && c.revision == nil {
		c.revision = &revision.Op{Op: checker.Op{Revision: n}, HasRevision: true}
		cv.f.versioned = true
	}
	return in, out
}
