package txn

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

var rewrite = flag.Bool("rewrite-generated", false, "regenerate testdata/generated.txt")

// classes lists the possible sets of strongest levels, with the number of histories to generate for
// each. Half of them use lists.
var classes = []struct {
	holds []Level
	many  int
}{
	{holds: []Level{StrictSerializable}, many: 60},
	{holds: []Level{StrongSessionSerializable, StrongSnapshotIsolation}, many: 12},
	{holds: []Level{StrongSessionSerializable}, many: 12},
	{holds: []Level{Serializable}, many: 12},
	{holds: []Level{StrongSnapshotIsolation}, many: 12},
	{holds: []Level{StrongSessionSnapshotIsolation}, many: 12},
	{holds: []Level{SnapshotIsolation}, many: 12},
	{holds: []Level{Causal}, many: 12},
	{holds: []Level{ReadAtomic}, many: 12},
	{holds: []Level{ReadCommitted}, many: 24},
	{holds: []Level{ReadUncommitted}, many: 60},
	{holds: nil, many: 60},
}

// strongestLevels returns the strongest levels that the oracle accepts.
func strongestLevels(h *History) (holds []Level) {
	for l := range levels {
		if !slices.ContainsFunc(holds, func(s Level) bool { return s.Implies(l) }) && oracle(h, l) {
			holds = append(holds, l)
		}
	}
	return holds
}

// TestGenerated regenerates the file of histories if -rewrite-generated is set. The oracle, not the
// checker, determines their levels.
func TestGenerated(t *testing.T) {
	if !*rewrite {
		t.Skip("run with -rewrite-generated")
	}
	var b strings.Builder
	b.WriteString("# Generated histories: go test ./checker/txn -run TestGenerated -rewrite-generated. " +
		"script_test.go describes the format.\n")
	for _, c := range classes {
		for _, lists := range []bool{true, false} {
			known := map[string]bool{}
			for seed := uint64(0); len(known) < c.many/2; seed++ {
				h := randomHistory(rand.New(rand.NewPCG(27, seed)), lists)
				if hasRepeatedValues(h) || !anyCommitted(h) || !slices.Equal(strongestLevels(h), c.holds) {
					continue
				}
				least := 2 + int(seed%3)
				if len(c.holds) == 1 && c.holds[0] == StrictSerializable {
					least = 6 // smaller valid histories are trivial
				}
				h = minimizeHistory(h, c.holds, least)
				if text := asScript(h); !known[text] && strings.Count(text, "\n") > 1 {
					known[text] = true
					fmt.Fprintf(&b, "\n%s: generated %d of %s\n%s", scriptHeader(lists, c.holds), len(known),
						scriptHeader(lists, c.holds), text)
				}
			}
		}
	}
	require.NoError(t, os.WriteFile("testdata/generated.txt", []byte(b.String()), 0o600))
}

func scriptHeader(lists bool, holds []Level) string {
	kind := "registers"
	names := []string{}
	if lists {
		kind = "lists"
	}
	for _, l := range holds {
		names = append(names, l.String())
	}
	if len(names) == 0 {
		names = []string{"none"}
	}
	return kind + " " + strings.Join(names, " and ")
}

// minimizeHistory removes operations and empty transactions while the levels stay the same and at least
// least operations remain.
func minimizeHistory(h *History, holds []Level, least int) *History {
	for t := 0; t < len(h.Txns); t++ {
		for i := 0; i < len(h.Txns[t].Ops); i++ {
			fewer := &History{Lists: h.Lists, Txns: slices.Clone(h.Txns)}
			fewer.Txns[t].Ops = slices.Delete(slices.Clone(h.Txns[t].Ops), i, i+1)
			if len(fewer.Txns[t].Ops) == 0 {
				fewer.Txns = slices.Delete(fewer.Txns, t, t+1)
			}
			ops := 0
			for k := range fewer.Txns {
				ops += len(fewer.Txns[k].Ops)
			}
			if ops >= least && anyCommitted(fewer) && slices.Equal(strongestLevels(fewer), holds) {
				return minimizeHistory(fewer, holds, least)
			}
		}
	}
	return h
}

func anyCommitted(h *History) bool {
	return slices.ContainsFunc(h.Txns, func(t Txn) bool { return t.Outcome == checker.Ok })
}
