package formats

import (
	"fmt"

	"ordeal/checker/txn"
)

// Level is what transactions are asked for if nobody says it: as much as can be judged.
func (f *File) Level() txn.Level {
	if f.untimed {
		return txn.StrongSessionSerializable
	}
	return txn.StrictSerializable
}

// CheckTransactions judges what was read as transactions of several operations. The error names what has no place in
// one.
func CheckTransactions(f *File, opts txn.Options) (txn.Result, error) {
	if f.untimed && opts.Level.InTime() {
		return txn.Result{}, fmt.Errorf("nothing says when transactions began and ended, which %s is about; want -consistency=%s or less", opts.Level, f.Level())
	}
	h, err := f.Transactions()
	if err != nil {
		return txn.Result{}, err
	}
	r := txn.Check(h, opts)
	f.skipRest(&r.Result, f.unsorted || f.untimed || f.ops != nil)
	before := r.Verdict
	if err = f.conclude(&r.Result, nil); r.Verdict != before {
		r.Holds = nil
	}
	return r, err
}
