// Package lincheck checks a porcupine history against a porcupine model. It returns porcupine's
// verdict and, for a history that is not linearizable, a minimal counterexample and an HTML report.
//
// Replace
//
//	ok := porcupine.CheckOperations(model, history)
//
// with
//
//	r := lincheck.Check(model, history, checker.Options{})
//	if r.Verdict != checker.OK {
//		r.WriteReport("report.html")
//		t.Fatal(r)
//	}
//
// The model needs no changes. Check uses its Init, Step or StepContext, Partition, Equal, Hash and
// DescribeOperation. Pass a NondeterministicModel as the result of its ToModel. To check a list of
// events, make one operation of each call and its return, with their indexes as the times.
//
// The counterexample keeps the operations that lead to each state that rejected the wrong
// operation. A model of several keys should therefore have a Partition, or the writes to other keys
// remain.
package lincheck

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/checker/report"
	"ordeal/world"
)

// Result is the outcome of Check. Its Verdict is FAIL if the history is not linearizable. It is
// INCONCLUSIVE if a search timed out, an operation returns before its call or no operation
// returned, and OK otherwise. It has a violation for each partition that failed, the smallest
// first.
type Result struct {
	checker.Result
	// Counterexample holds the operations of the first violation, sorted by call. They are not
	// linearizable by themselves.
	Counterexample []porcupine.Operation

	// describe is the model's DescribeOperation, or a default.
	describe func(input, output any) string
	// ops holds all operations. The operation with ID i in history corresponds to ops[i-1].
	ops []porcupine.Operation
	// history holds the same operations in the form that package checker takes.
	history checker.History
}

// Check verifies that history is linearizable. An operation that never returned should have its
// Return field set to math.MaxInt64. Check uses only two fields of opts: KeyTimeout, which limits
// each search in a partition, and Parallel.
func Check(model porcupine.Model, history []porcupine.Operation, opts checker.Options) *Result {
	r := &Result{describe: model.DescribeOperation}
	if r.describe == nil {
		r.describe = func(input, output any) string { return fmt.Sprintf("%+v -> %+v", input, output) }
	}
	partitions := [][]porcupine.Operation{history}
	if model.Partition != nil {
		partitions = model.Partition(history)
	}

	r.convert(partitions)
	var err error
	cores := make([][]porcupine.Operation, len(r.ops)+1) // by the ID of the wrong operation
	checkPartition := func(ops []*checker.Op, limits frontier.Limits) checker.Result {
		s := search{model: model, ops: r.ops, timeout: cmp.Or(opts.KeyTimeout, checker.DefaultKeyTimeout)}
		if limits != frontier.DefaultLimits {
			// This is the first of two rounds. One hard partition must not delay the others.
			s.stepsMax = limits.Work / stepCost
		}
		found := checker.Result{Verdict: checker.OK}
		core, wrong, result := s.run(ops)
		switch result {
		case porcupine.Unknown:
			found.GiveUp("the search timed out after %s (see Options.KeyTimeout)", s.timeout)
		case porcupine.Illegal:
			for _, o := range core {
				r.setDescription(o)
				cores[wrong.ID] = append(cores[wrong.ID], r.ops[o.ID-1])
			}
			v := checker.NewViolation(wrong, core,
				": no linearization of these %d operations allows this response", len(core))
			found.Add(v.Named("not linearizable"))
		}
		return found
	}

	r.Result, err = checker.CheckObjects(&r.history, opts, validate, checkPartition)
	if err != nil {
		r.MarkUndecided("malformed history: %v", err)
	}
	if len(r.Violations) > 0 {
		r.Counterexample = cores[r.Violations[0].Wrong]
	}
	return r
}

// validate returns an error if o returns before its call.
func validate(o *checker.Op) error {
	if o.Return < o.Invoke {
		return fmt.Errorf("an operation of client %d returns at %s, before its call at %s",
			o.Client, o.Return, o.Invoke)
	}
	return nil
}

// unixTimeMin, in nanoseconds, is about 11 days: more than the duration of a test, and less than
// any current Unix time.
const unixTimeMin = 1e15

// convert fills in r.ops and r.history. The key of an operation is the number of its partition.
func (r *Result) convert(partitions [][]porcupine.Operation) {
	r.ops = slices.Concat(partitions...)
	// Times are shown as they are, unless they are negative or seem to be nanoseconds since 1970.
	origin := int64(math.MaxInt64)
	for _, op := range r.ops {
		origin = min(origin, op.Call)
	}

	if origin >= 0 && origin < unixTimeMin {
		origin = 0
	}
	r.history.Ops = make([]checker.Op, 0, len(r.ops))
	for n, ops := range partitions {
		for _, op := range ops {
			o := checker.Op{
				ID:      len(r.history.Ops) + 1,
				Client:  op.ClientId,
				Kind:    checker.Opaque,
				Outcome: checker.Ok,
				Invoke:  world.Time(op.Call - origin),
				Return:  world.Time(op.Return - origin),
			}
			if len(partitions) > 1 {
				o.Key = "#" + strconv.Itoa(n)
			}
			if op.Return == math.MaxInt64 {
				o.Outcome = checker.Unknown
				o.Return = checker.Never
			}
			r.history.Ops = append(r.history.Ops, o)
		}
	}
}

// setDescription describes an operation. By porcupine's convention, an arrow precedes the output.
func (r *Result) setDescription(o *checker.Op) {
	op := &r.ops[o.ID-1]
	text := strings.ReplaceAll(r.describe(op.Input, op.Output), " → ", " -> ")
	o.Value, o.Read, _ = strings.Cut(text, " -> ")
}

// String returns the verdict, its reasons and the operations of the counterexample, one per line.
func (r *Result) String() string {
	lines := append([]string{string(r.Verdict)}, r.Reasons...)
	if len(r.Violations) > 0 {
		for _, o := range r.Violations[0].Ops {
			lines = append(lines, "  "+o.String())
		}
	}
	return strings.Join(lines, "\n")
}

// WriteReport writes a self-contained HTML page with the verdict, the counterexample and a timeline
// of the history.
func (r *Result) WriteReport(path string) error {
	h := &checker.History{Ops: slices.Clone(r.history.Ops)}
	for i := range h.Ops {
		r.setDescription(&h.Ops[i])
	}
	slices.SortStableFunc(h.Ops, func(a, b checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	var page bytes.Buffer
	err := report.Write(&page, report.Data{
		Source:       "porcupine operations",
		Workload:     "porcupine model",
		Linearizable: true,
		Verdict:      r.Verdict,
		Reasons:      r.Notes(),
		Violations:   r.Violations,
		History:      h,
	})
	if err != nil {
		return err
	}
	return os.WriteFile(path, page.Bytes(), 0o644)
}
