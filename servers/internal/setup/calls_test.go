package setup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/workloads"
)

// mapSystem is an adapter whose nodes share a map. It is correct, except for the given flaw.
type mapSystem struct {
	fake.Counter
	flaw       string
	valueBytes int
	data       map[string]workloads.Value
	gets, puts int
}

func (s *mapSystem) Traits() servers.Traits { return servers.Traits{ValueBytesMax: s.valueBytes} }

func (s *mapSystem) Dial(_ context.Context, n *servers.Node) (servers.Client, error) {
	return &mapClient{mapSystem: s, node: n.Name}, nil
}

type mapClient struct {
	*mapSystem
	node string
}

// has reports whether the flaw is the given effect, in a scope that includes a call.
func (c *mapClient) has(effect, call, key string) bool {
	scope, found := strings.CutPrefix(c.flaw, effect+" ")
	return found && (scope == "all" || scope == call || scope == c.node ||
		(scope == "low keys" && key < "m") || (scope == "later puts" && c.puts > 5))
}

// send takes the time of a request, and returns its error.
func (c *mapClient) send(ctx context.Context, call, key string) error {
	time.Sleep(time.Millisecond)
	switch {
	case c.has("delays", call, key):
		time.Sleep(time.Second)
	case c.has("refuses", call, key):
		return workloads.NoEffect(errors.New("unavailable"))
	case c.has("misdirects", call, key):
		return errors.New("no such path")
	case c.has("ignores", call, key):
		<-ctx.Done()
	}
	return ctx.Err()
}

func (c *mapClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	err := c.send(ctx, "get", key)
	switch c.gets++; {
	case c.flaw == "stale" && c.gets == 2, c.flaw == "empty is absent" && c.data[key] == empty:
		return absent, nil
	case c.has("misreads", "get", key):
		return workloads.Some("not the leader"), nil
	case c.flaw == "omits the key":
		key = ""
	}
	return c.data[key], err
}

func (c *mapClient) Put(ctx context.Context, key, value string) error {
	if err := c.send(ctx, "put", key); err != nil || c.has("loses", "put", key) {
		return err
	}
	switch c.puts++; {
	case c.flaw == "trims":
		value = strings.TrimSpace(value)
	case c.flaw == "decodes plus signs":
		value = strings.ReplaceAll(value, "+", " ")
	case c.flaw == "omits the key":
		key = ""
	case c.flaw == "refuses binary" && !isText(value):
		return errors.New("invalid byte sequence")
	case c.flaw == "cuts at NUL":
		value, _, _ = strings.Cut(value, "\x00")
	case c.flaw == "short values" && len(value) > 100:
		return errors.New("too long")
	}
	c.data[key] = workloads.Some(value)
	return nil
}

func (c *mapClient) Delete(ctx context.Context, key string) error {
	if c.flaw == "no delete" {
		return workloads.NoEffect(errors.ErrUnsupported)
	}
	if err := c.send(ctx, "delete", key); err != nil {
		return err
	}
	if c.flaw == "omits the key" {
		key = ""
	}
	if !c.has("loses", "delete", key) {
		delete(c.data, key)
	}
	return nil
}

func (c *mapClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	if c.flaw == "no swap" {
		return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
	} else if c.data[key] != old && c.flaw != "always swaps" {
		return workloads.Swap{}, nil
	}
	return workloads.Swap{Swapped: true}, c.Put(ctx, key, value)
}

// checkCallsOf checks the calls of a system. It returns the warnings and gaps, and reports whether the
// submitted history has a violation.
func checkCallsOf(t *testing.T, s *mapSystem) (warnings string, violates bool, err error) {
	s.data = map[string]workloads.Value{}
	var c *Check
	synctest.Test(t, func(t *testing.T) {
		c = newCheckOf(t, s)
		err = c.checkCalls()
	})
	history := checker.NewRecorder(0)
	for _, op := range c.history {
		history.End(history.Begin(op, op.Invoke+1), op.Outcome, max(op.Return, op.Invoke+1))
	}
	result := checker.Check(checker.Merge(history), checker.Options{})
	require.False(t, result.Undecided, result.Reasons)
	notes := slices.Sorted(maps.Values(c.warnings))
	for _, gap := range c.gaps {
		notes = append(notes, "gap: "+gap.Reason)
	}
	return strings.Join(notes, "\n"), result.Verdict == checker.FAIL, err
}

// TestCheckCalls checks which flaws are blamed on the client, which reach the checker, and which are
// left to the runs.
func TestCheckCalls(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flaw, mistake, warning string
		violates, isIncomplete bool
	}{
		{flaw: ""},
		{flaw: "delays all"},
		{flaw: "empty is absent", warning: "an empty value was read as no value"},
		{flaw: "refuses binary", warning: "no workload writes one: put"},
		{flaw: "cuts at NUL", warning: "no workload writes one: wrong result"},
		{flaw: "no swap", warning: "compare-and-swap is not tested"},
		{flaw: "no delete", warning: "deletes are not tested"},

		{flaw: "trims", mistake: "wrong result: get"},
		{flaw: "decodes plus signs", mistake: "wrong result: get"},
		{flaw: "short values", mistake: "(5000 bytes): too long"},
		{flaw: "always swaps", mistake: "returned swapped=true"},
		{flaw: "omits the key", mistake: "never written"},
		{flaw: "misreads n1", mistake: "never written"},
		{flaw: "misreads n2", mistake: "never written"},
		{flaw: "misdirects delete", mistake: "delete: no such path"},
		{flaw: "refuses all", mistake: "unavailable"},
		{flaw: "loses all", mistake: "on each of 6 keys"},

		{flaw: "stale", violates: true, warning: "a read returned a stale value"},
		{flaw: "loses n1", violates: true, isIncomplete: true},
		{flaw: "loses n3", violates: true, isIncomplete: true},
		{flaw: "loses low keys", violates: true, isIncomplete: true},
		{flaw: "loses later puts", violates: true, isIncomplete: true},
		{flaw: "loses delete", violates: true, isIncomplete: true, warning: deleteHint},

		{flaw: "refuses n1", warning: "a node does not serve"},
		{flaw: "ignores n2", warning: "a node does not serve"},
		{flaw: "refuses low keys", warning: "cannot be written"},
		{flaw: "refuses delete", warning: "gap: a call is always refused"},
		{flaw: "ignores delete", warning: "gap: a call is always refused"},
		{flaw: "refuses put", isIncomplete: true},
		{flaw: "misdirects later puts", isIncomplete: true},
	} {
		t.Run(c.flaw, func(t *testing.T) {
			t.Parallel()
			warnings, violates, err := checkCallsOf(t, &mapSystem{flaw: c.flaw, valueBytes: 1 << 16})
			require.Equal(t, c.violates, violates)
			require.Equal(t, c.isIncomplete, errors.Is(err, errServer), err)
			if c.mistake != "" {
				require.ErrorContains(t, err, c.mistake)
			} else if !c.isIncomplete {
				require.NoError(t, err)
			}
			require.Contains(t, warnings, c.warning)
			require.Equal(t, c.warning == "", warnings == "", warnings)
		})
	}
}

func TestCheckCallsRespectsTheLimitOfValues(t *testing.T) {
	t.Parallel()
	warnings, _, err := checkCallsOf(t, &mapSystem{flaw: "short values", valueBytes: 100})
	require.NoError(t, err)
	require.Empty(t, warnings)
}
