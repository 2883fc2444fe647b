package formats

import (
	"fmt"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
)

// checkVersions judges registers that tell their versions.
func (f *File) checkVersions(h checker.Operations, values Values, starts map[string]string, opts checker.Options) checker.Result {
	keys := f.versionKeys(h, values, starts)
	type finding struct {
		answer frontier.Answer
		at     *vOp
		falls  []fall
	}
	found := make([]finding, len(keys))
	skipped := opts.SearchKeys(len(keys), func() func(int, frontier.Limits) frontier.Answer {
		return func(i int, limits frontier.Limits) frontier.Answer {
			k := keys[i]
			if n := &found[i]; k.chain() {
				n.answer = frontier.Explained
			} else if n.falls = k.falls(); len(n.falls) > 0 {
				n.answer = frontier.Unexplained
			} else {
				n.answer, n.at = k.search(limits)
			}
			return found[i].answer
		}
	})
	for _, i := range skipped {
		found[i] = finding{answer: frontier.TooWide}
	}
	r := checker.Result{Verdict: checker.OK, KeysChecked: len(keys)}
	for i, k := range keys {
		r.OpsChecked += len(k.ops)
		switch n := &found[i]; {
		case n.answer == frontier.TooWide:
			r.Lower(checker.UNKNOWN, "key %s: more ways to order overlapping operations than can be tried", checker.KeyName(k.key))
		case len(n.falls) > 0:
			r.Violations = append(r.Violations, k.fell(h, n.falls))
		case n.answer == frontier.Unexplained:
			r.Violations = append(r.Violations, k.stuck(h, n.at))
		}
	}
	r.Rank()
	return r
}

// name is what a sentence calls the register.
func (k *vKey) name() string {
	if k.key == "" {
		return "it"
	}
	return checker.KeyName(k.key)
}

// violation is one about some of the operations, the last of which had the first wrong answer.
func (k *vKey) violation(h checker.Operations, message string, ops ...*vOp) checker.Violation {
	v := checker.Violation{Check: "linearizability", Key: k.key, Message: message}
	for _, o := range ops {
		note := ""
		if o.version != anyVersion {
			note = fmt.Sprintf("version %d", o.version)
		}
		v.Ops, v.Notes = append(v.Ops, *h.At(o.op, nil)), append(v.Notes, note)
		v.Wrong = h.At(o.op, nil).ID
	}
	return v
}

// fell tells of a version that fell.
func (k *vKey) fell(h checker.Operations, falls []fall) checker.Violation {
	seen, wrong := falls[0].seen, falls[0].wrong
	a, b := h.At(seen.op, nil), h.At(wrong.op, nil)
	did := map[checker.OpKind]string{checker.Get: "found", checker.Put: "made", checker.CAS: "made"}
	v := k.violation(h, fmt.Sprintf("%s's %s %s version %d of %s, %s, although %s's %s had %s version %d by %s",
		b.Who(), b.Kind, did[wrong.kind], wrong.version, k.name(), wrong.value, a.Who(), a.Kind, did[seen.kind], seen.version, checker.Clock(a.Return)), seen, wrong)
	v.Count = len(falls)
	return v
}

// stuck tells of the operation at whose end no order was left.
func (k *vKey) stuck(h checker.Operations, at *vOp) checker.Violation {
	var ops []*vOp
	for i := range k.ops {
		if o := &k.ops[i]; o != at && o.version != anyVersion && (o.version == at.version || o.version == at.version-1) && len(ops) < 5 {
			ops = append(ops, o)
		}
	}
	o := h.At(at.op, nil)
	return k.violation(h, fmt.Sprintf("no order of versions and values explains what clients saw of %s up to when %s's %s, of %s, ended",
		k.name(), o.Who(), o.Kind, at.value), append(ops, at)...)
}
