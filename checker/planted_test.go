package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// plantedBugs lists plausible bugs in the engines. Each entry has a file, the original code and its
// faulty replacement. The bugs are distinct, and each makes an engine incorrect.
var plantedBugs = []testutil.PlantedBug{
	{
		File:     "internal/linear/chain.go",
		Original: "in := ret >= s.last",
		Planted:  "in := planted(N, ret >= s.last, true)",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "if all.first < all.last {",
		Planted:  "if planted(N, all.first < all.last, all.first+1 < all.last) {",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "if c.zones[i].from < c.zones[i-1].to {",
		Planted:  "if planted(N, c.zones[i].from < c.zones[i-1].to, c.zones[i].from <= c.zones[i-1].to) {",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "it.to = c.clampOutsideZones(z, it.to, toZoneStart)",
		Planted:  "it.to = planted(N, c.clampOutsideZones(z, it.to, toZoneStart), it.to)",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "if it.from > it.to {",
		Planted:  "if planted(N, it.from > it.to, it.from >= it.to) {",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "return walked == c.appliedCount",
		Planted:  "return planted(N, walked == c.appliedCount, true)",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "needsAbsent := w.Kind == register.Swap",
		Planted:  "needsAbsent := planted(N, w.Kind == register.Swap, false)",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "all.add(info.readRet, c",
		Planted:  "all.add(planted(N, info.readRet, register.Never), c",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "if call > s.last {",
		Planted:  "if planted(N, call > s.last, false) {",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "if i >= 0 && c.items[i].from > c.late[l].from {",
		Planted:  "if i >= 0 && planted(N, c.items[i].from > c.late[l].from, false) {",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "class = absentRead",
		Planted:  "class = planted(N, absentRead, deleter)",
	},
	{
		File:     "internal/linear/chain.go",
		Original: "class = creator",
		Planted:  "class = planted(N, creator, overwriter)",
	},
	{
		File:     "internal/linear/collect.go",
		Original: "sound = sound && info.consumer == none",
		Planted:  "sound = planted(N, sound && info.consumer == none, sound)",
	},
	{
		File:     "internal/linear/collect.go",
		Original: "info.applied = s.Certain",
		Planted:  "info.applied = planted(N, false, true) || s.Certain",
	},
	{
		File:     "internal/linear/collect.go",
		Original: "if info.reads == none {",
		Planted:  "if planted(N, info.reads == none, true) {",
	},
	{
		File:     "internal/linear/collect.go",
		Original: "if s.Kind == register.Write || s.Expect == register.Absent {",
		Planted:  "if s.Kind == register.Write || planted(N, s.Expect == register.Absent, false) {",
	},
	{
		File:     "internal/linear/collect.go",
		Original: "if seen.consumer != none {",
		Planted:  "if planted(N, seen.consumer != none, false) {",
	},
	{
		File:     "internal/linear/collect.go",
		Original: "\tif info.writer == none {\n\t\t\t\treturn false\n\t\t\t}",
		Planted:  "\tif info.writer == none {\n\t\t\t\tif planted(N, true, false) { return false }; break\n\t\t\t}",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "if it.class == absentRead && c.absent {",
		Planted:  "if it.class == absentRead && planted(N, c.absent, true) {",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "items[0].from <= earliest &&",
		Planted:  "planted(N, items[0].from <= earliest, items[0].from < earliest) &&",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "len(zones) > 0 && zones[0].from < earliest:",
		Planted:  "len(zones) > 0 && planted(N, zones[0].from < earliest, zones[0].from <= earliest):",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "if !c.absent && !c.makeAbsent(now) {",
		Planted:  "if planted(N, !c.absent, false) && !c.makeAbsent(now) {",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "for c.absent && len(c.pending[creator]) > 0 {",
		Planted:  "for planted(N, c.absent, false) && len(c.pending[creator]) > 0 {",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "if z.leavesAbsent {",
		Planted:  "if planted(N, z.leavesAbsent, false) {",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "c.exits[c.exitValue].from > now {",
		Planted:  "planted(N, c.exits[c.exitValue].from > now, false) {",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: "case len(c.pending[deleter]) == 0:",
		Planted:  "case len(c.pending[deleter]) == planted(N, 0, 1):",
	},
	{
		File:     "internal/linear/exit.go",
		Original: "info.consumer == none && s.Call <= until {",
		Planted:  "info.consumer == none && planted(N, s.Call <= until, false) {",
	},
	{
		File:     "internal/linear/exit.go",
		Original: "exit{from: max(path.from, s.Call),",
		Planted:  "exit{from: planted(N, max(path.from, s.Call), path.from),",
	},
	{
		File:     "internal/linear/sweep.go",
		Original: ".Push(it.to, 0, e)",
		Planted:  ".Push(planted(N, it.to, -it.to), 0, e)",
	},
	{
		File:     "internal/frontier/pass.go",
		Original: "ps.Spans[op].Mode == Reader && !c.has(ps.slots[op]) {",
		Planted:  "planted(N, ps.Spans[op].Mode == Reader, true) && !c.has(ps.slots[op]) {",
	},
	{
		File:     "internal/frontier/pass.go",
		Original: "ps.step(c, op); ok {",
		Planted:  "ps.step(c, op); ok && planted(N, true, next.state != c.state) {",
	},
	{
		File:     "internal/frontier/pass.go",
		Original: "next.used[i]++",
		Planted:  "next.used[i] += planted(N, int32(1), 2)",
	},
	{
		File:     "internal/frontier/frontier.go",
		Original: "spans[calls[0]].Call <= ret;",
		Planted:  "planted(N, spans[calls[0]].Call <= ret, spans[calls[0]].Call < ret || len(now) == 0);",
	},
	{
		File:     "internal/frontier/pass.go",
		Original: "others := ps.seen[c.responses][c.point]",
		Planted:  "others := ps.seen[c.responses][planted(N, c.point, point[S]{applied: c.applied})]",
	},
	{
		File:     "tighten.go",
		Original: "t.lastSeen[st.Value] != int32(i)",
		Planted:  "planted(N, t.lastSeen[st.Value] != int32(i), true)",
	},
	{
		File:     "tighten.go",
		Original: "st.Call <= first ||",
		Planted:  "planted(N, st.Call <= first, true) ||",
	},
}

// TestPlantedBugs checks that TestEnginesAgree finds every bug of the list. The short form tries a
// sample.
func TestPlantedBugs(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	if testutil.IsPlantedBinary() {
		t.Skip("running inside a binary with planted bugs")
	}
	program := testutil.BuildPlanted(t, plantedBugs,
		map[string]string{"internal/linear/": "linear", "internal/frontier/": "frontier", "": "checker"})
	sound, err := tryPlanted(program, -1, testutil.Size(8000, 100_000))
	require.NoError(t, err, "with no bug enabled: %s", sound)
	for n := 0; n < len(plantedBugs); n += testutil.Size(5, 1) {
		bug := plantedBugs[n]
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			out, err := tryPlanted(program, n, 100_000)
			require.Error(t, err, "not found: in %s, %s", bug.File, bug.Planted)
			require.Contains(t, out, "history ", "the failure must be a wrong result for a history")
			_, what, _ := strings.Cut(out, "history ")
			what, _, _ = strings.Cut(what, "\n    ---")
			t.Logf("in %s, %s\nis found by history %s", bug.File, bug.Planted, what)
		})
	}
}

// tryPlanted runs TestEnginesAgree with bug n enabled.
func tryPlanted(program testutil.PlantedProgram, n, histories int) (string, error) {
	return program.Run(n, "-test.run=^TestEnginesAgree$", "-test.failfast", "-test.parallel=1",
		fmt.Sprint("-histories=", histories))
}
