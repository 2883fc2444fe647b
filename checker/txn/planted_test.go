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
	{"pack.go", "if p.failed(p.writes[id].txn) {", "if planted(N, p.failed(p.writes[id].txn), false) {"},
	{"analysis.go", "if !an.committed[w] {", "if planted(N, !an.committed[w], !an.committed[w] && an.h.Txns[w].Outcome == checker.Ok) {"},
	{"analysis.go", "case !missing && u.readVersion == version:", "case !missing && planted(N, u.readVersion == version, true):"},
	{"lists.go", "if saw[x] != element {", "if planted(N, saw[x] != element, false) {"},
	{"lists.go", "case an.failed(an.writes[id].txn):", "case planted(N, an.failed(an.writes[id].txn), false):"},
	{"lists.go", "i < seen && l.order[i] != o.write {", "planted(N, i < seen && l.order[i] != o.write, false) {"},
	{"lists.go", "\n\t\t\t\tan.writes[o.write].at = int32(i + 1)", "\n\t\t\t\tan.writes[o.write].at = planted(N, int32(i+1), 0)"},
	{"lists.go", "l.versions[versions-1].end != before:", "planted(N, l.versions[versions-1].end != before, false):"},
	{"lists.go", "case own > c.writeCount:", "case planted(N, own > c.writeCount, false):"},
	{"lists.go", "case own < c.writeCount:", "case planted(N, own < c.writeCount, false):"},
	{"registers.go", "an.writes[before].txn == int32(t) {", "planted(N, an.writes[before].txn == int32(t), false) {"},
	{"registers.go", "case w.txn == t && int(w.op) > i:", "case w.txn == t && planted(N, int(w.op) > i, false):"},
	{"registers.go", "case w.txn == t && id == c.last:", "case w.txn == t && planted(N, id == c.last, true):"},
	{"edges.go", "g.add(g.begin(int32(t)), g.commit(int32(t)))", "if planted(N, true, false) { g.add(g.begin(int32(t)), g.commit(int32(t))) }"},
	{"edges.go", "g.add(g.commit(u.readVersion-1), g.begin(u.txn))", "if planted(N, true, false) { g.add(g.commit(u.readVersion-1), g.begin(u.txn)) }"},
	{"edges.go", "g.add(g.commit(v[i-1].txn), g.begin(v[i].txn))", "if planted(N, true, false) { g.add(g.commit(v[i-1].txn), g.begin(v[i].txn)) }"},
	{"edges.go", "g.add(g.commit(v[u.readVersion-1].txn), g.begin(u.txn))", "if planted(N, true, false) { g.add(g.commit(v[u.readVersion-1].txn), g.begin(u.txn)) }"},
	{"edges.go", "g.add(g.commit(v[len(v)-1].txn), g.begin(u.txn))", "if planted(N, true, false) { g.add(g.commit(v[len(v)-1].txn), g.begin(u.txn)) }"},
	{"edges.go", "g.add(g.begin(u.txn), g.commit(v[u.readVersion].txn))", "if planted(N, true, false) { g.add(g.begin(u.txn), g.commit(v[u.readVersion].txn)) }"},
	{"edges.go", "if level == ReadCommitted ||", "if planted(N, level == ReadCommitted, false) ||"},
	{"edges.go", "if u.wrote && end.first == 0 {", "if u.wrote && planted(N, end.first == 0, true) {"},
	{"edges.go", "g.add(g.begin(u.txn), end.auxNode)", "if planted(N, true, false) { g.add(g.begin(u.txn), end.auxNode) }"},
	{"edges.go", "g.add(g.commit(first-1), g.begin(u.txn))", "if planted(N, true, false) { g.add(g.commit(first-1), g.begin(u.txn)) }"},
	{"edges.go", "g.add(ends[u.key].auxNode, g.commit(u.txn))", "if planted(N, true, false) { g.add(ends[u.key].auxNode, g.commit(u.txn)) }"},
	{"edges.go", "for ; done < len(ends) && an.h.Txns[ends[done]].Return < at;", "for ; done < len(ends) && planted(N, an.h.Txns[ends[done]].Return < at, an.h.Txns[ends[done]].Return <= at);"},
	{"edges.go", "g.add(moment, next)", "if planted(N, true, false) { g.add(moment, next) }"},
	{"edges.go", "if an.h.Txns[t].Outcome == checker.Ok {\n\t\t\tan.ends", "if planted(N, an.h.Txns[t].Outcome == checker.Ok, true) {\n\t\t\tan.ends"},
	{"search.go", "if u.readVersion != 0 {", "if planted(N, u.readVersion != 0, false) {"},
	{"search.go", "if s.splitNodes && v == s.commit(t)", "if planted(N, s.splitNodes, false) && v == s.commit(t)"},
	{"search.go", "s.current[u.key] = s.before[i]", "s.current[u.key] = planted(N, s.before[i], 0)"},
	{"search.go", "guess: true,", "guess: planted(N, true, false),"},
	{"dynamic.go", "rewind(first)", "if planted(N, true, false) { rewind(first) }"},
	{"level.go", "Serializable:                   {SnapshotIsolation}", "Serializable: {planted(N, SnapshotIsolation, StrongSnapshotIsolation)}"},
	{"uncommitted.go", "a == no && len(found) == 0 {", "planted(N, a == no, false) && len(found) == 0 {"},
	{"edges.go", "g.add(node-1, node)", "if planted(N, true, false) { g.add(node-1, node) }"},
	{"causal.go", "if last > 0 && s.isNewer(all[last-1], u) {", "if last > 0 && planted(N, s.isNewer(all[last-1], u), false) {"},
	{"causal.go", "newer.add(a.from, a.to)", "if planted(N, true, false) { newer.add(a.from, a.to) }"},
	{"causal.go", "s.seen[w][c] = max(s.seen[w][c], n)", "s.seen[w][c] = planted(N, max(s.seen[w][c], n), s.seen[w][c])"},
	{"causal.go", "if n > 0 && of[n-1].latest >= b.readVersion {", "if n > 0 && planted(N, of[n-1].latest >= b.readVersion, false) {"},
}

// TestPlantedBugs checks that the comparison with the oracle finds every planted bug. The short
// form tries a sample.
func TestPlantedBugs(t *testing.T) {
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
