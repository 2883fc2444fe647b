package formats

import (
	"slices"
	"strings"

	"ordeal/checker"
)

// Every complete record of a file is checked, however the file ends. A violation may still rest on
// what the file does not say, such as a write in its missing rest. It stands only if it remains when
// the doubtful results are taken back.

// mayHaveResult reports whether a map that is cut off may have recorded a result. items holds its
// names and values so far, followed by those of an open collection in it.
func (r *reader) mayHaveResult(items []value) (hasResult bool) {
	hasArgument := false
	for i := 0; i+1 < len(items); i += 2 {
		v := &items[i+1]
		switch r.lookupField(&items[i]).field {
		case fieldIgnored, fieldClient, fieldThread, fieldNode, fieldKey, fieldTime, fieldIndex, fieldCall, fieldReturn:
		case fieldKind:
			hasArgument = slices.Contains(argumentKinds, r.wordOf(v).kind)
		case fieldValue:
			hasResult = hasResult || !hasArgument
		case fieldOutcome:
			if r.wordOf(v).eventType == typeInvoke {
				return false
			}
			hasResult = hasResult || !strings.HasPrefix(typeInvoke, v.text)
		default:
			hasResult = true
		}
	}
	return hasResult
}

// requireProof checks h, which has failed with the result r, again without its doubtful results. If
// it still fails, that result replaces r. Otherwise they count as input that could explain r.
func (f *File) requireProof(r *checker.Result, m *Model, h checker.Operations, opts checker.Options) {
	if f.Broken == nil && f.unterminated == 0 && !f.omitsReads {
		return
	}
	var certain checker.Packer
	var doubts []Unchecked
	for i := range h.Len() {
		o := *h.At(i, nil)
		switch {
		case o.Outcome != checker.Ok:
		case f.mayOverlapRest(&o), f.mayBeCut(m, h, &o):
			o.Outcome = checker.Unknown
			o.Return = checker.Never
			doubts = append(doubts, Unchecked{Text: "the end of the file", Reason: "it may be missing"})
		case f.omitsReads && m == Registers && o.Kind == checker.Get && o.Found && o.Read == "":
			o.ReadUnknown = true
			doubts = append(doubts, Unchecked{
				Text:   "get.read",
				Reason: `missing; record an empty value as "read":"", and a read without a value as "kind":"exists"`,
			})
		}
		certain.Add(&o)
	}
	if doubts == nil {
		return
	}
	if proof, err := f.checkAside(m, certain.Packed(), opts); err == nil && proof.Verdict == checker.FAIL {
		proof.OpsChecked = r.OpsChecked
		*r = proof
		return
	}
	for _, u := range doubts {
		u.CouldExplain = true
		f.skip(0, u)
	}
}

// mayOverlapRest reports whether o may overlap an operation in the unread part of a sorted file of
// whole operations. In a file of events, the unread ones come after all others.
func (f *File) mayOverlapRest(o *checker.Op) bool {
	return f.Broken != nil && (f.native != nil || f.wholeOps) && !f.unsorted && o.Return >= f.invoked
}

// mayBeCut reports whether the result of o may lack its last characters, because it ends a log without
// a line break. The whole result of a register would have to be nil or a written value.
func (f *File) mayBeCut(m *Model, h checker.Operations, o *checker.Op) bool {
	if f.unterminated == 0 {
		return false
	}
	c := f.calls[o.ID-1]
	if c.returnPos.line != f.unterminated || !c.out.isName() || c.out.kind == kindString {
		return false
	}
	extends := func(whole string) bool { return whole != o.Read && strings.HasPrefix(whole, o.Read) }
	for _, w := range checker.Each(h) {
		if extends(w.Value) {
			return true
		}
	}
	return m != Registers || extends("nil") || extends(f.Initial)
}
