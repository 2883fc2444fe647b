package formats

import "ordeal/checker"

// requireSuccesses lowers a verdict of OK if almost nothing has succeeded, and otherwise adds a remark if
// most operations have failed.
func requireSuccesses(r *checker.Result, successes *checker.Successes) {
	if r.Verdict != checker.OK {
		return
	}
	if err := successes.CheckEnough(); err != nil {
		r.Lower(checker.INCONCLUSIVE, "%v", err)
	} else if warning := successes.Warning(); warning != "" {
		r.Reasons = append(r.Reasons, warning)
	}
}

// withOwnOutcomes returns h, in which the calls with a revision have the outcome that the file records.
func (f *File) withOwnOutcomes(h checker.Operations) checker.Operations {
	if f.native != nil || !f.hasRevisions {
		return h
	}
	var all checker.Packer
	for _, o := range checker.Each(h) {
		own := *o
		if f.succeededWithRevision(o) {
			own.Outcome = checker.Ok
		}
		all.Add(&own)
	}
	return all.Packed()
}
