package txn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// plantedBugs lists bugs that each disable one rule of the checker.
var plantedBugs = []testutil.PlantedBug{
	{
		File:     "pack.go",
		Original: "if p.failed(p.writes[id].txn) {",
		Planted:  "if planted(N, p.failed(p.writes[id].txn), false) {",
	},
	{
		File:     "analysis.go",
		Original: "if !an.committed[w] {",
		Planted:  "if planted(N, !an.committed[w], !an.committed[w] && an.h.Txns[w].Outcome == checker.Ok) {",
	},
	{
		File:     "analysis.go",
		Original: "case !missing && u.readVersion == version:",
		Planted:  "case !missing && planted(N, u.readVersion == version, true):",
	},
	{
		File:     "lists.go",
		Original: "if saw[x] != element {",
		Planted:  "if planted(N, saw[x] != element, false) {",
	},
	{
		File:     "lists.go",
		Original: "case an.failed(an.writes[id].txn):",
		Planted:  "case planted(N, an.failed(an.writes[id].txn), false):",
	},
	{
		File:     "lists.go",
		Original: "i < seen && l.order[i] != o.write {",
		Planted:  "planted(N, i < seen && l.order[i] != o.write, false) {",
	},
	{
		File:     "lists.go",
		Original: "\n\t\t\t\tan.writes[o.write].at = int32(i + 1)",
		Planted:  "\n\t\t\t\tan.writes[o.write].at = planted(N, int32(i+1), 0)",
	},
	{
		File:     "lists.go",
		Original: "l.versions[versions-1].end != before:",
		Planted:  "planted(N, l.versions[versions-1].end != before, false):",
	},
	{
		File:     "lists.go",
		Original: "case own > c.writeCount:",
		Planted:  "case planted(N, own > c.writeCount, false):",
	},
	{
		File:     "lists.go",
		Original: "case own < c.writeCount:",
		Planted:  "case planted(N, own < c.writeCount, false):",
	},
	{
		File:     "registers.go",
		Original: "an.writes[before].txn == int32(t) {",
		Planted:  "planted(N, an.writes[before].txn == int32(t), false) {",
	},
	{
		File:     "registers.go",
		Original: "case w.txn == t && int(w.op) > i:",
		Planted:  "case w.txn == t && planted(N, int(w.op) > i, false):",
	},
	{
		File:     "registers.go",
		Original: "case w.txn == t && id == c.last:",
		Planted:  "case w.txn == t && planted(N, id == c.last, true):",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.begin(int32(t)), g.commit(int32(t)))",
		Planted:  "if planted(N, true, false) { g.add(g.begin(int32(t)), g.commit(int32(t))) }",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.commit(u.readVersion-1), g.begin(u.txn))",
		Planted:  "if planted(N, true, false) { g.add(g.commit(u.readVersion-1), g.begin(u.txn)) }",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.commit(v[i-1].txn), g.begin(v[i].txn))",
		Planted:  "if planted(N, true, false) { g.add(g.commit(v[i-1].txn), g.begin(v[i].txn)) }",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.commit(v[u.readVersion-1].txn), g.begin(u.txn))",
		Planted:  "if planted(N, true, false) { g.add(g.commit(v[u.readVersion-1].txn), g.begin(u.txn)) }",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.commit(v[len(v)-1].txn), g.begin(u.txn))",
		Planted:  "if planted(N, true, false) { g.add(g.commit(v[len(v)-1].txn), g.begin(u.txn)) }",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.begin(u.txn), g.commit(v[u.readVersion].txn))",
		Planted:  "if planted(N, true, false) { g.add(g.begin(u.txn), g.commit(v[u.readVersion].txn)) }",
	},
	{
		File:     "edges.go",
		Original: "if level == ReadCommitted ||",
		Planted:  "if planted(N, level == ReadCommitted, false) ||",
	},
	{
		File:     "edges.go",
		Original: "if u.wrote && end.first == 0 {",
		Planted:  "if u.wrote && planted(N, end.first == 0, true) {",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.begin(u.txn), end.auxNode)",
		Planted:  "if planted(N, true, false) { g.add(g.begin(u.txn), end.auxNode) }",
	},
	{
		File:     "edges.go",
		Original: "g.add(g.commit(first-1), g.begin(u.txn))",
		Planted:  "if planted(N, true, false) { g.add(g.commit(first-1), g.begin(u.txn)) }",
	},
	{
		File:     "edges.go",
		Original: "g.add(ends[u.key].auxNode, g.commit(u.txn))",
		Planted:  "if planted(N, true, false) { g.add(ends[u.key].auxNode, g.commit(u.txn)) }",
	},
	{
		File:     "edges.go",
		Original: "for ; done < len(ends) && an.h.Txns[ends[done]].Return < at;",
		Planted: "for ; done < len(ends) && planted(N, an.h.Txns[ends[done]].Return < at, " +
			"an.h.Txns[ends[done]].Return <= at);",
	},
	{
		File:     "edges.go",
		Original: "g.add(timeNode, next)",
		Planted:  "if planted(N, true, false) { g.add(timeNode, next) }",
	},
	{
		File:     "edges.go",
		Original: "if an.h.Txns[t].Outcome == checker.Ok {\n\t\t\tan.ends",
		Planted:  "if planted(N, an.h.Txns[t].Outcome == checker.Ok, true) {\n\t\t\tan.ends",
	},
	{
		File:     "search.go",
		Original: "if u.readVersion != 0 {",
		Planted:  "if planted(N, u.readVersion != 0, false) {",
	},
	{
		File:     "search.go",
		Original: "if s.splitNodes && v == s.commit(t)",
		Planted:  "if planted(N, s.splitNodes, false) && v == s.commit(t)",
	},
	{
		File:     "search.go",
		Original: "s.current[u.key] = s.before[i]",
		Planted:  "s.current[u.key] = planted(N, s.before[i], 0)",
	},
	{
		File:     "search.go",
		Original: "guess: true,",
		Planted:  "guess: planted(N, true, false),",
	},
	{
		File:     "dynamic.go",
		Original: "rewind(first)",
		Planted:  "if planted(N, true, false) { rewind(first) }",
	},
	{
		File:     "level.go",
		Original: "Serializable:                   {SnapshotIsolation}",
		Planted:  "Serializable: {planted(N, SnapshotIsolation, StrongSnapshotIsolation)}",
	},
	{
		File:     "uncommitted.go",
		Original: "result == no && len(found) == 0 {",
		Planted:  "planted(N, result == no, false) && len(found) == 0 {",
	},
	{
		File:     "edges.go",
		Original: "g.add(node-1, node)",
		Planted:  "if planted(N, true, false) { g.add(node-1, node) }",
	},
	{
		File:     "causal.go",
		Original: "if last > 0 && s.isNewer(all[last-1], u) {",
		Planted:  "if last > 0 && planted(N, s.isNewer(all[last-1], u), false) {",
	},
	{
		File:     "causal.go",
		Original: "newer.add(a.from, a.to)",
		Planted:  "if planted(N, true, false) { newer.add(a.from, a.to) }",
	},
	{
		File:     "causal.go",
		Original: "s.seen[w][c] = max(s.seen[w][c], n)",
		Planted:  "s.seen[w][c] = planted(N, max(s.seen[w][c], n), s.seen[w][c])",
	},
	{
		File:     "causal.go",
		Original: "if n > 0 && writers[n-1].latest >= b.readVersion {",
		Planted:  "if n > 0 && planted(N, writers[n-1].latest >= b.readVersion, false) {",
	},
}

// TestPlantedBugs checks that the comparison with the oracle finds every planted bug. The short
// form tries a sample.
func TestPlantedBugs(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	if testutil.IsPlantedBinary() {
		t.Skip("running inside a binary with planted bugs")
	}
	program := testutil.BuildPlanted(t, plantedBugs, map[string]string{"": "txn"})
	run := func(n int, args ...string) (string, error) {
		return program.Run(n, append(args, "-test.run=^TestAgreesWithOracle$", "-test.failfast", "-test.parallel=1")...)
	}
	sound, err := run(-1, fmt.Sprint("-histories=", testutil.Size(5000, 60_000)))
	require.NoError(t, err, "with no bug enabled: %s", sound)
	for n := 0; n < len(plantedBugs); n += testutil.Size(5, 1) {
		m := plantedBugs[n]
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			// a bug may cause an endless loop
			out, err := run(n, "-histories=60000", "-test.timeout=1m")
			require.Error(t, err, "not found: in %s, %s", m.File, m.Planted)
			_, what, _ := strings.Cut(out, "history ")
			t.Logf("in %s, %s\nis found by history %s", m.File, m.Planted, what)
		})
	}
}
