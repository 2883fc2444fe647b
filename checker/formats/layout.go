package formats

import (
	"slices"
	"strings"

	"ordeal/checker"
)

// A field counts as checked only if this file declares that a reader uses it. All others are
// listed, so a field that a recorder adds later cannot pass unnoticed.

// layout lists the fields of a nested map that its reader uses, with the layouts of their values.
// The layout of a list is that of its items. A nil layout stands for a value that is used whole.
type layout map[string]layout

// The layouts of the values of operations.
var (
	transferLayout = layout{"from": nil, "to": nil, "amount": nil, "changes": nil}
	scanLayout     = layout{"start": nil, "end": nil, "limit": nil, "pairs": nil}
	pairsLayout    = layout{"key": nil, "value": nil}
)

// skipOutside counts the fields of v that l lacks, and reports whether any could affect the
// verdict.
func (r *reader) skipOutside(l layout, v *value, line int, source string) (doubtful bool) {
	if l == nil {
		return false
	}
	for i := 0; v.kind == kindList && i < len(v.items); i++ {
		doubtful = r.skipOutside(l, &v.items[i], line, source) || doubtful
	}
	for i := 0; v.kind == kindMap && i+1 < len(v.items); i += 2 {
		name, item := &v.items[i], &v.items[i+1]
		inner, used := l[name.text]
		switch {
		case used:
			doubtful = r.skipOutside(inner, item, line, source) || doubtful
		case item.isZero():
			r.skip(line, Unchecked{Text: `zeros in field "` + name.text + `"`, Reason: paddingReason})
		default:
			doubtful = r.skipMisplaced(name, item, line, source) || doubtful
		}
	}
	return doubtful
}

// skipMisplaced counts a field at a place where no reader uses it, whatever its name means
// elsewhere. It reports whether the field could affect the verdict.
func (r *reader) skipMisplaced(name, v *value, line int, source string) bool {
	known := r.lookupField(name)
	means := known.field
	switch {
	case r.applyDeclared(known.name, fieldIgnored), means == fieldNode:
		means = fieldIgnored
	case means > fieldExpiry:
		means = fieldUnknown
	}
	return r.skipField(known.name, means, v, line, source)
}

// use returns f if the readers use that field of the row. Otherwise it returns fieldIgnored or
// fieldUnknown, depending on whether the field could affect the verdict.
func (w *row) use(f field) field {
	used, otherwise := false, fieldIgnored
	switch f {
	case fieldClient, fieldNode, fieldCall, fieldReturn, fieldInput, fieldOutput, fieldStart, fieldFinal:
		used = true
	case fieldThread:
		used = w.values[fieldClient] == w.values[fieldThread]
	case fieldTime, fieldIndex:
		used = w.values[fieldCall] == nil
	case fieldFound:
		used = w.kind == checker.Delete || !slices.Contains(resultlessKinds, w.kind)
	case fieldRewind:
		used, otherwise = w.f == assignCall && w.values[f].isBool(), fieldUnknown
	case fieldRebalance:
		used, otherwise = w.kind == checker.Send || w.kind == checker.Poll || w.f == txnCall, fieldUnknown
	case fieldKey:
		used, otherwise = !w.ofEtcd && w.f != txnCall, fieldUnknown
	case fieldKind, fieldValue, fieldRead, fieldExpect, fieldNew, fieldObserved, fieldFence, fieldOffset,
		fieldOutcome, fieldOk, fieldError:
		used, otherwise = !w.ofEtcd, fieldUnknown
	default:
		used, otherwise = !w.ofEtcd && f.isRevision(), fieldUnknown
	}
	switch {
	case used:
		return f
	case w.values[f].isZero():
		return fieldIgnored
	}
	return otherwise
}

// collectUnused adds the fields that no reader uses to w.extra.
func (w *row) collectUnused() {
	for f, v := range &w.values {
		if v == nil || w.fieldNames[f] == nil {
			continue
		}
		if means := w.use(field(f)); means != field(f) {
			w.extra = append(w.extra, extraField{name: w.fieldNames[f].name, meaning: means, value: v})
		}
	}
}

// valueLayout returns the layout of the row's value.
func (w *row) valueLayout() layout {
	switch w.kind {
	case checker.Transfer:
		return transferLayout
	case checker.Scan:
		return scanLayout
	}
	return nil
}

// unusedNativeField returns the name of a field of Ordeal's own format that o has, although no
// check of its kind reads it. It returns "" if there is none.
func unusedNativeField(o *checker.Op) string {
	isResultless := func() bool { return o.Outcome == checker.Ok && slices.Contains(resultlessKinds, o.Kind) }
	switch {
	case o.Expect != nil && *o.Expect != "" && !slices.Contains(swapKinds, o.Kind):
		return "expect"
	case o.Value != "" && o.Value != o.Read && (o.Kind == checker.Generate || slices.Contains(observerKinds, o.Kind)):
		return "value"
	case o.End != "" && o.Kind != checker.Scan && o.Detail == nil:
		return "end"
	case o.Read != "" && o.Read != o.Value && isResultless():
		return "read"
	case o.Read != "" && o.Kind == checker.Exists:
		return "read"
	case o.Found && o.Kind == checker.Delete && o.Revision == 0 && o.Detail == nil:
		return "found"
	case len(o.Items) > 0 && o.Kind != checker.Get && o.Kind != checker.Drain:
		return "items"
	case len(o.Pairs) > 0 && o.Kind != checker.Transfer && isResultless():
		return "pairs"
	}
	return ""
}

// with returns l with further fields that are used whole. Spaces separate their names.
func (l layout) with(names string) layout {
	for name := range strings.FieldsSeq(names) {
		l[name] = nil
	}
	return l
}
