package formats

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// eventsOf converts lines of the form "client type f value" to EDN events.
func eventsOf(lines string) string {
	var b strings.Builder
	for i, line := range strings.Split(strings.TrimSpace(lines), "\n") {
		w := strings.SplitN(strings.TrimSpace(line), " ", 4)
		fmt.Fprintf(&b, "{:index %d, :process %s, :type :%s, :f :%s, :value %s}\n", i, w[0], w[1], w[2], w[3])
	}
	return b.String()
}

// TestLocksQueuesAndBanks checks model inference, verdicts and round trips for locks, queues, stacks and
// banks.
func TestLocksQueuesAndBanks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		model, lines string
		want         checker.Verdict
	}{
		{
			model: "mutex",
			lines: "0 invoke acquire nil\n0 ok acquire {:fence 3}\n1 invoke acquire nil\n0 invoke release nil\n" +
				"0 ok release nil\n1 ok acquire nil",
			want: checker.OK,
		},
		{
			model: "mutex",
			lines: "0 invoke acquire nil\n0 info acquire nil\n1 invoke acquire nil\n1 ok acquire nil\n" +
				"2 invoke lock nil\n2 ok lock nil",
			want: checker.FAIL,
		},
		{
			model: "mutex",
			lines: "0 invoke acquire [:a nil]\n0 ok acquire [:a nil]\n1 invoke acquire [:b nil]\n1 ok acquire [:b nil]",
			want:  checker.OK,
		},
		{
			model: "queue",
			lines: "0 invoke enqueue 1\n0 ok enqueue 1\n0 invoke enqueue 2\n0 ok enqueue 2\n1 invoke dequeue nil\n" +
				"1 ok dequeue 1\n1 invoke drain nil\n1 ok drain [2]",
			want: checker.OK,
		},
		{
			model: "queue",
			lines: "0 invoke enqueue 1\n0 ok enqueue 1\n0 invoke enqueue 2\n0 ok enqueue 2\n1 invoke drain nil\n" +
				"1 ok drain [2]",
			want: checker.FAIL,
		},
		{
			model: "queue",
			lines: "0 invoke enqueue 1\n0 ok enqueue 1\n1 invoke dequeue nil\n1 fail dequeue nil\n" +
				"1 invoke dequeue nil\n1 ok dequeue nil",
			want: checker.FAIL,
		},
		{
			model: "stack",
			lines: "0 invoke push 1\n0 ok push 1\n0 invoke push 2\n0 ok push 2\n1 invoke pop nil\n1 ok pop 2\n" +
				"1 invoke pop nil\n1 ok pop 1",
			want: checker.OK,
		},
		{
			model: "stack",
			lines: "0 invoke push 1\n0 ok push 1\n0 invoke push 2\n0 ok push 2\n1 invoke pop nil\n1 ok pop 1",
			want:  checker.FAIL,
		},
		{
			model: "bank",
			lines: "0 invoke read nil\n0 ok read {0 10, 1 0}\n0 invoke transfer {:from 0, :to 1, :amount 4}\n" +
				"0 ok transfer {:from 0, :to 1, :amount 4}\n" +
				"1 invoke read nil\n1 ok read {0 6, 1 4}",
			want: checker.OK,
		},
		{
			model: "bank",
			lines: "0 invoke read nil\n0 ok read {0 10, 1 0}\n0 invoke transfer {:from 0, :to 1, :amount 4}\n" +
				"0 ok transfer {:from 0, :to 1, :amount 4}\n" +
				"1 invoke read nil\n1 ok read {0 6, 1 0}",
			want: checker.FAIL,
		},
	} {
		f, r := checkText(t, eventsOf(c.lines))
		m := ModelFor(f)
		require.Equal(t, c.model, m.Name, c.lines)
		require.Equal(t, c.want, r.Verdict, "%s\n%v", c.lines, r.Reasons)
		h, err := f.History(m)
		require.NoError(t, err)
		for _, write := range []func(*bytes.Buffer) error{
			func(b *bytes.Buffer) error { return WriteEDN(b, h) },
			func(b *bytes.Buffer) error { return checker.WriteJSONL(b, h) },
		} {
			var b bytes.Buffer
			require.NoError(t, write(&b))
			again, r := checkText(t, b.String())
			require.Equal(t, c.model, ModelFor(again).Name, b.String())
			require.Equal(t, c.want, r.Verdict, "%s\n%v", b.String(), r.Reasons)
		}
	}
}

// TestLockNames checks that -values decides whether a bare value names a lock, and is required only
// if that matters.
func TestLockNames(t *testing.T) {
	t.Parallel()
	const two = "0 invoke acquire :a\n0 ok acquire :a\n1 invoke acquire :b\n1 ok acquire :b"
	_, err := Check(read(t, eventsOf(two)), ModelFor(read(t, eventsOf(two))), checker.Options{})
	require.ErrorContains(t, err,
		"the :acquire of line 3: value :b may name a different lock than :a in line 1\n"+
			"if values are keyed: ordeal check -values=keyed")
	for _, c := range []struct {
		lines  string
		values Values
		want   checker.Verdict
	}{
		{lines: two, values: Keyed, want: checker.OK},
		{lines: two, values: Plain, want: checker.FAIL},
		{lines: strings.ReplaceAll(two, ":b", ":a"), values: Keyed, want: checker.FAIL},
		{lines: strings.ReplaceAll(two, ":b", ":a"), values: AnyValues, want: checker.FAIL},
		{
			lines: "0 invoke acquire nil\n0 ok acquire 7\n0 invoke release 7\n0 ok release 7\n" +
				"1 invoke acquire nil\n1 ok acquire 8\n1 invoke release 8\n1 ok release 8",
			values: AnyValues,
			want:   checker.OK,
		},
	} {
		f, err := ReadAll([]Source{{
			Name:   "h",
			Reader: strings.NewReader(eventsOf(c.lines)),
		}}, Options{Values: c.values})
		require.NoError(t, err)
		r, err := Check(f, ModelFor(f), checker.Options{})
		require.NoError(t, err)
		require.Equal(t, c.want, r.Verdict, "%s: %s", c.values, c.lines)
	}
}

// TestFences checks that fencing tokens must increase, unless they are client numbers, and that a
// constant result requires a flag.
func TestFences(t *testing.T) {
	t.Parallel()
	for second, want := range map[string]checker.Verdict{
		"8":           checker.OK,
		"7":           checker.INCONCLUSIVE,
		"6":           checker.FAIL,
		"{:fence 6}":  checker.FAIL,
		"\"lease 6\"": checker.OK,
	} {
		_, r := checkText(t,
			eventsOf("3 invoke acquire nil\n3 ok acquire 7\n3 invoke release nil\n3 ok release nil\n"+
				"1 invoke acquire nil\n1 ok acquire "+second))
		require.Equal(t, want, r.Verdict, second)
		if want == checker.INCONCLUSIVE {
			require.Contains(t, strings.Join(r.Reasons, "\n"), "ordeal check -ops=acquire=fencedlock")
		}
	}
	_, r := checkText(t,
		eventsOf("3 invoke acquire nil\n3 ok acquire 7\n3 invoke release nil\n3 ok release nil\n"+
			"1 invoke acquire nil\n1 ok acquire 8\n1 invoke release nil\n1 ok release nil\n3 invoke acquire nil\n"+
			"3 ok acquire 8"))
	require.Equal(t, checker.FAIL, r.Verdict, "a fencing token was issued twice")
	_, r = checkText(t,
		eventsOf("3 invoke acquire nil\n3 ok acquire 3\n3 invoke release nil\n3 ok release nil\n"+
			"1 invoke acquire nil\n1 ok acquire 1"))
	require.Equal(t, checker.OK, r.Verdict)
}

// TestInvalidQueueAndBankOperations checks that errors name the invalid operation and its line.
func TestInvalidQueueAndBankOperations(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ model, lines, want string }{
		{
			model: "queue",
			lines: "0 invoke push 1\n0 ok push 1",
			want:  "the :push of line 1: unsupported by model queue: want one of :enqueue, :dequeue, :drain",
		},
		{
			model: "queue",
			lines: "0 invoke drain nil\n0 ok drain 1",
			want:  "invalid result 1: want a list of elements",
		},
		{
			model: "bank",
			lines: "0 invoke transfer 5\n0 ok transfer 5",
			want:  "want {:from account, :to account, :amount n}",
		},
		{model: "bank", lines: "0 invoke read nil\n0 ok read 5", want: "want the balances of all accounts"},
		{model: "bank", lines: "0 invoke enqueue 5\n0 ok enqueue 5", want: "want one of :transfer, :read"},
		{model: "register", lines: "0 invoke enqueue 5\n0 ok enqueue 5", want: "model queue supports it"},
	} {
		m, err := ParseModel(c.model)
		require.NoError(t, err)
		_, err = Check(read(t, eventsOf(c.lines)), m, checker.Options{})
		require.ErrorContains(t, err, c.want)
	}
}
