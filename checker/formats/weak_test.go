package formats

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// oneAfterAnother returns the events of operations that follow each other. Each has the form
// "type f argument -> result", and the arrow is optional.
func oneAfterAnother(ops ...string) string {
	var all []string
	for i, op := range ops {
		call, result, hasResult := strings.Cut(op, " -> ")
		words := strings.SplitN(call, " ", 3)
		if !hasResult {
			result = words[2]
		}
		all = append(all, fmt.Sprint(i, " invoke ", words[1], " ", words[2]),
			fmt.Sprint(i, " ", words[0], " ", words[1], " ", result))
	}
	return eventsOf(strings.Join(all, "\n"))
}

func TestEventualReadsMayBeIncompleteButNotInvented(t *testing.T) {
	t.Parallel()
	const finalSum = "ok read nil -> 7, :final? true"
	const finalSet = "ok read nil -> [1 2], :final? true"
	manyTens := slices.Repeat([]string{"ok add 10"}, 1100)
	const allTens = "ok read nil -> 11000, :final? true"
	removal := []string{"ok add 1", "ok add 2", "ok remove 1"}
	for name, c := range map[string]struct {
		ops  []string
		want checker.Verdict
	}{
		"stale sum":        {[]string{"ok add 4", "ok add 3", "ok read nil -> 3", finalSum}, checker.OK},
		"uncertain sum":    {[]string{"info add 4", "ok add 3", "ok read nil -> 4", finalSum}, checker.OK},
		"stale decrement":  {[]string{"ok add 9", "ok add -2", "ok read nil -> -2", finalSum}, checker.OK},
		"excessive sum":    {[]string{"ok add 7", "ok read nil -> 900", finalSum}, checker.FAIL},
		"negative sum":     {[]string{"ok add 7", "ok read nil -> -1", finalSum}, checker.FAIL},
		"impossible sum":   {[]string{"ok add 4", "ok add 3", "ok read nil -> 5", finalSum}, checker.FAIL},
		"future sum":       {[]string{"ok add 4", "ok read nil -> 7", "ok add 3", finalSum}, checker.FAIL},
		"failed increment": {[]string{"ok add 7", "fail add 1", "ok read nil -> 8", finalSum}, checker.FAIL},
		"incomplete final": {[]string{"ok add 7", "ok add 1", finalSum}, checker.FAIL},
		"no multiple":      {slices.Concat(manyTens, []string{"ok read nil -> 7"}), checker.FAIL},
		"some multiple":    {slices.Concat(manyTens, []string{"ok read nil -> 70", allTens}), checker.OK},
		"early final read": {[]string{"ok add 4", "ok read nil -> 4, :final? true", "ok add 3", finalSum}, checker.OK},
		"removed":          {slices.Concat(removal, []string{finalSet, finalSet}), checker.OK},
		"diverged":         {slices.Concat(removal, []string{"ok read nil -> [2], :final? true", finalSet}), checker.FAIL},
		"late removal": {
			[]string{"ok add 1", "ok add 2", "info remove 1", finalSet, "ok read nil -> [2], :final? true"}, checker.OK,
		},
		"stale set":        {[]string{"ok add 1", "ok add 2", "ok read nil -> [2]", finalSet}, checker.OK},
		"invented element": {[]string{"ok add 1", "ok add 2", "ok read nil -> [3]", finalSet}, checker.FAIL},
		"future element":   {[]string{"ok add 1", "ok read nil -> [2]", "ok add 2", finalSet}, checker.FAIL},
		"no final read":    {[]string{"ok add 1", "ok read nil -> [9]", "ok add 2"}, checker.FAIL},
	} {
		f := read(t, oneAfterAnother(c.ops...))
		f.Initial = "nil"
		r, err := Check(f, ModelFor(f), checker.Options{Reads: checker.EventualReads})
		require.NoError(t, err, name)
		require.Equal(t, c.want, r.Verdict, "%s: %v", name, r.Reasons)
	}
}

func TestInventedSumSatisfiesNoWeakerLevel(t *testing.T) {
	t.Parallel()
	_, r := checkText(t, oneAfterAnother("ok add 4", "ok read nil -> 900", "ok read nil -> 4, :final? true"))
	require.Equal(t, checker.FAIL, r.Verdict)
	require.NotContains(t, strings.Join(r.Reasons, "\n"), "satisfies")
}

func TestDecrements(t *testing.T) {
	t.Parallel()
	for _, name := range decrementOps {
		for result, want := range map[string]checker.Verdict{"44": checker.OK, "70": checker.FAIL, "96": checker.FAIL} {
			text := oneAfterAnother("ok increment 70", "ok "+name+" 25", "ok "+name+" nil", "ok read nil -> "+result)
			_, r := checkText(t, text)
			require.Equal(t, want, r.Verdict, "%s, and a read of %s", name, result)
		}
	}
	f := read(t, oneAfterAnother("ok decrement -25", "ok read nil -> -25"))
	_, err := Check(f, ModelFor(f), checker.Options{})
	require.ErrorContains(t, err, "-ops=decrement=increment")
	_, r := checkText(t, oneAfterAnother("ok inc 70", "ok dec 25", "ok dec -5", "ok read nil -> 50"))
	require.Equal(t, checker.OK, r.Verdict)
}

func TestUnknownOperationOfACounterMaySubtract(t *testing.T) {
	t.Parallel()
	for _, op := range []string{"ok withdraw 25", "ok withdraw nil"} {
		f, err := Read(strings.NewReader(oneAfterAnother("ok increment 70", op, "ok read nil -> 45")), Auto)
		if err == nil {
			_, err = Check(f, ModelFor(f), checker.Options{})
		}
		require.Regexp(t, "if it raises .*=increment.*\nif it lowers .*=decrement", err)
	}
}

func TestNoReadMissesTheInitialValue(t *testing.T) {
	t.Parallel()
	for result, want := range map[string]checker.Verdict{"100": checker.OK, "4": checker.FAIL} {
		f := read(t, oneAfterAnother("ok add 4", "ok read nil -> "+result, "ok read nil -> 104, :final? true"))
		f.Initial = "100"
		r, err := Check(f, ModelFor(f), checker.Options{Reads: checker.EventualReads})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, r.Reasons)
	}
}

func TestBlindWritesShowNothing(t *testing.T) {
	t.Parallel()
	var ops []string
	for i := range 30 {
		ops = append(ops, fmt.Sprintf("ok txn [[:append 0 %d]]", i), fmt.Sprintf("fail txn [[:r 0 nil] [:append 1 %d]]", i))
	}
	result, err := CheckTransactions(read(t, oneAfterAnother(ops...)), txn.Options{Level: txn.Serializable})
	require.NoError(t, err)
	require.Contains(t, result.Reasons, "only 0 of 30 reads succeeded")
}

func TestIgnoringAWriteIsNotSuggested(t *testing.T) {
	t.Parallel()
	for op, suggests := range map[string]bool{"ok withdraw 25": false, "ok ping nil": true, "ok enqueue 1": false} {
		f, err := Read(strings.NewReader(oneAfterAnother("ok increment 70", op, "ok read nil -> 45")), Auto)
		if err == nil {
			_, err = Check(f, ModelFor(f), checker.Options{})
		}
		require.Error(t, err, op)
		require.Equal(t, suggests, strings.Contains(err.Error(), "=ignore"), err)
	}
}

func TestHistoryOfFailuresIsInconclusive(t *testing.T) {
	t.Parallel()
	history := func(success, failure string, failures int) string {
		ops := []string{success}
		for i := range failures {
			ops = append(ops, fmt.Sprintf(failure, i+2))
		}
		return oneAfterAnother(ops...)
	}
	for failures, want := range map[int]checker.Verdict{5: checker.OK, 50: checker.INCONCLUSIVE} {
		_, r := checkText(t, history("ok cas [nil 1]", "fail write %d, :error :no-table", failures))
		require.Equal(t, want, r.Verdict, r.Reasons)
		require.Contains(t, r.Reasons[0], "no-table")

		f := read(t, history("ok txn [[:r 0 nil] [:append 0 1]]", "fail txn [[:r 0 nil] [:append 0 %d]]", failures))
		result, err := CheckTransactions(f, txn.Options{Level: txn.Serializable})
		require.NoError(t, err)
		require.Equal(t, want, result.Verdict, result.Reasons)
	}
}
