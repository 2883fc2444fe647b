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
	{"internal/linear/chain.go", "in := ret >= s.last", "in := planted(N, ret >= s.last, true)"},
	{"internal/linear/chain.go", "if all.first < all.last {", "if planted(N, all.first < all.last, all.first+1 < all.last) {"},
	{"internal/linear/chain.go", "if c.zones[i].from < c.zones[i-1].to {", "if planted(N, c.zones[i].from < c.zones[i-1].to, c.zones[i].from <= c.zones[i-1].to) {"},
	{"internal/linear/chain.go", "it.to = c.clampOutsideZones(z, it.to, -1)", "it.to = planted(N, c.clampOutsideZones(z, it.to, -1), it.to)"},
	{"internal/linear/chain.go", "if it.from > it.to {", "if planted(N, it.from > it.to, it.from >= it.to) {"},
	{"internal/linear/chain.go", "return walked == c.appliedCount", "return planted(N, walked == c.appliedCount, true)"},
	{"internal/linear/chain.go", "leavesNil := w.Kind == register.Swap", "leavesNil := planted(N, w.Kind == register.Swap, false)"},
	{"internal/linear/chain.go", "all.add(cl.readRet, c", "all.add(planted(N, cl.readRet, register.Never), c"},
	{"internal/linear/chain.go", "if call > s.last {", "if planted(N, call > s.last, false) {"},
	{"internal/linear/chain.go", "if i >= 0 && c.items[i].from > c.late[l].from {", "if i >= 0 && planted(N, c.items[i].from > c.late[l].from, false) {"},
	{"internal/linear/chain.go", "class = absentRead", "class = planted(N, absentRead, deleter)"},
	{"internal/linear/chain.go", "class = creator", "class = planted(N, creator, overwriter)"},
	{"internal/linear/collect.go", "sound = sound && cl.consumer == none", "sound = planted(N, sound && cl.consumer == none, sound)"},
	{"internal/linear/collect.go", "cl.writer, cl.applied = i, ", "cl.writer, cl.applied = i, planted(N, false, true) || "},
	{"internal/linear/collect.go", "if cl.reads == none {", "if planted(N, cl.reads == none, true) {"},
	{"internal/linear/collect.go", "if s.Kind == register.Write || s.Expect == register.Absent {", "if s.Kind == register.Write || planted(N, s.Expect == register.Absent, false) {"},
	{"internal/linear/collect.go", "if seen.consumer != none {", "if planted(N, seen.consumer != none, false) {"},
	{"internal/linear/collect.go", "\tif cl.writer == none {\n\t\t\t\treturn false\n\t\t\t}", "\tif cl.writer == none {\n\t\t\t\tif planted(N, true, false) { return false }; break\n\t\t\t}"},
	{"internal/linear/sweep.go", "if it.class == absentRead && c.absent {", "if it.class == absentRead && planted(N, c.absent, true) {"},
	{"internal/linear/sweep.go", "items[0].from <= when &&", "planted(N, items[0].from <= when, items[0].from < when) &&"},
	{"internal/linear/sweep.go", "len(zones) > 0 && zones[0].from < when:", "len(zones) > 0 && planted(N, zones[0].from < when, zones[0].from <= when):"},
	{"internal/linear/sweep.go", "if !c.absent && !c.makeAbsent(now) {", "if planted(N, !c.absent, false) && !c.makeAbsent(now) {"},
	{"internal/linear/sweep.go", "for c.absent && len(c.pending[creator]) > 0 {", "for planted(N, c.absent, false) && len(c.pending[creator]) > 0 {"},
	{"internal/linear/sweep.go", "if z.leavesAbsent {", "if planted(N, z.leavesAbsent, false) {"},
	{"internal/linear/sweep.go", "c.exits[c.exitValue].from > now {", "planted(N, c.exits[c.exitValue].from > now, false) {"},
	{"internal/linear/sweep.go", "case len(c.pending[deleter]) == 0:", "case len(c.pending[deleter]) == planted(N, 0, 1):"},
	{"internal/linear/exit.go", "cl.consumer == none && s.Call <= until {", "cl.consumer == none && planted(N, s.Call <= until, false) {"},
	{"internal/linear/exit.go", "exit{from: max(way.from, s.Call),", "exit{from: planted(N, max(way.from, s.Call), way.from),"},
	{"internal/linear/sweep.go", ".Push(it.to, 0, e)", ".Push(planted(N, it.to, -it.to), 0, e)"},
	{"internal/frontier/pass.go", "w.Spans[op].Mode == Reader && !c.has(w.slots[op]) {", "planted(N, w.Spans[op].Mode == Reader, true) && !c.has(w.slots[op]) {"},
	{"internal/frontier/pass.go", "w.step(c, op); ok {", "w.step(c, op); ok && planted(N, true, next.state != c.state) {"},
	{"internal/frontier/pass.go", "next.used[i]++", "next.used[i] += planted(N, int32(1), 2)"},
	{"internal/frontier/frontier.go", "spans[calls[0]].Call <= ret;", "planted(N, spans[calls[0]].Call <= ret, spans[calls[0]].Call < ret || len(now) == 0);"},
	{"internal/frontier/pass.go", "others := w.seen[c.responses][c.point]", "others := w.seen[c.responses][planted(N, c.point, point[S]{applied: c.applied})]"},
	{"tighten.go", "t.lastSeen[st.Value] != int32(i)", "planted(N, t.lastSeen[st.Value] != int32(i), true)"},
	{"tighten.go", "st.Call <= first ||", "planted(N, st.Call <= first, true) ||"},
}

// TestPlantedBugs checks that TestEnginesAgree finds every bug of the list. The short form tries a
// sample.
func TestPlantedBugs(t *testing.T) {
	t.Parallel()
	if testutil.IsPlantedBinary() {
		t.Skip("running inside a binary with planted bugs")
	}
	program := testutil.BuildPlanted(t, plantedBugs, map[string]string{"internal/linear/": "linear", "internal/frontier/": "frontier", "": "checker"})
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
	return program.Run(n, "-test.run=^TestEnginesAgree$", "-test.failfast", "-test.parallel=1", fmt.Sprint("-histories=", histories))
}
