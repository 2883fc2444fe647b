//go:build long

package report_test

import (
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var (
	traceSeed = flag.Int("trace.seed", 1, "first seed of TestPicturesAgreeWithTraces")
	traceRuns = flag.Int("trace.runs", 48, "runs of each of its searches")
)

// TestPicturesAgreeWithTraces compares each request, role and fault in the pictures of failed runs with the
// packets that the simulator has carried.
func TestPicturesAgreeWithTraces(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "ordeal")
	built, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "../../cmd/ordeal").CombinedOutput()
	require.NoError(t, err, "%s", built)
	ordeal := func(args ...string) {
		cmd := exec.CommandContext(t.Context(), binary, args...)
		cmd.Dir = "../../cmd/ordeal/testdata/paxoskv"
		output, _ := cmd.CombinedOutput()
		assert.Equal(t, 1, cmd.ProcessState.ExitCode(), "%s", output)
	}

	const store = "run -checks=history -cases= -duration=3s "
	const server = "test -workload=register -nemesis=partition,kill,pause -duration=4s -set=defect=stale,when=after-fault,"
	for name, search := range map[string]string{
		"deposed leader": store + "-bug=stale-read -workload=register -nemesis=partition,kill/store,pause,transfer-leader",
		"replica read":   store + "-bug=read-follower-skips-leader -workload=register -nemesis=partition,kill/store,conf-change",
		"scan":           store + "-bug=read-after-split -workload=scan -nemesis=split,partition/store",
		"redirects":      server + "followers=redirect",
		"forwards":       server + "followers=forward",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := t.TempDir()
			ordeal(append(strings.Fields(search), "-shrink=0", "-keep=0", "-out="+out,
				fmt.Sprint("-seed=", *traceSeed), fmt.Sprint("-seeds=", *traceRuns))...)
			reports, err := filepath.Glob(filepath.Join(out, "*", runs.ReportDataFile))
			require.NoError(t, err)
			counts := map[string]int{}
			for _, dir := range xslices.Map(reports, filepath.Dir) {
				if !runs.Exists(filepath.Join(dir, runs.MessagesFile)) {
					ordeal("replay", "-shrink=0", dir)
					dir = filepath.Join(dir, runs.ReplayDir)
				}
				comparePicture(t, dir, counts)
			}
			t.Log(counts)
			require.Greater(t, counts["requests"], counts["requests without a node"])
			require.Positive(t, counts["roles"])
			require.Equal(t, name == "forwards", counts["forwarded"] > 0)
		})
	}
}

// trace holds the messages of a run.
type trace []report.Message

// from returns the messages that a party has sent in [from, to].
func (tr trace) from(party string, from, to world.Time) trace {
	return xslices.Filter(tr, func(m report.Message) bool { return m.From == party && from <= m.Sent && m.Sent <= to })
}

// comparePicture compares the picture of the run in dir with its trace, and counts what it has compared.
func comparePicture(t *testing.T, dir string, counts map[string]int) {
	d, err := runs.ReadReportData(dir)
	require.NoError(t, err)
	messages, err := runs.ReadMessages(dir)
	require.NoError(t, err)
	requests, unplaced, roles, impairments := report.Drawn(&d)
	name := func(id world.NodeID) string { return report.NodeName(&d, id) }
	counts["runs"]++
	counts["requests without a node"] += unplaced
	counts["attempts"] += len(d.Inspected.Attempts)
	for _, r := range requests {
		counts["requests"]++
		if r.Via != "" {
			counts["forwarded"]++
		}
		assert.Empty(t, trace(messages).refuteRequest(r), "seed %d: %+v", d.Seed, r)
	}
	for _, r := range roles {
		counts["roles"]++
		assert.Empty(t, trace(messages).refuteRole(r, name(r.Node)), "seed %d: %+v", d.Seed, r)
	}
	for _, i := range impairments {
		counts["faults"]++
		assert.Empty(t, trace(messages).refuteImpairment(i, name), "seed %d: %+v", d.Seed, i)
	}
}

// refuteRequest returns the reason why the trace contradicts a request, or "".
func (tr trace) refuteRequest(r report.DrawnRequest) string {
	isAbout := func(m report.Message) bool {
		return m.About == "" || m.Mentions(r.Key) || report.Message{Text: m.About}.Mentions(r.Key) || r.Key == ""
	}
	link := func(from, to string) trace {
		return xslices.Filter(tr.from(from, r.Sent.Add(-time.Microsecond), r.Returned), func(m report.Message) bool {
			return m.To == to && isAbout(m) && (r.IsUnknown || m.Loss == "")
		})
	}
	first := r.Node
	if r.Via != "" {
		first = r.Via
	}
	calls := link(report.Clients, first)
	if r.IsUnknown && r.Value != "" { // the call may reach its node after the client has given up
		isLate := func(m report.Message) bool { return m.To == first && m.Mentions(r.Key) && m.Mentions(r.Value) }
		calls = append(calls, xslices.Filter(tr.from(report.Clients, r.Returned, report.Open), isLate)...)
	}
	isFinal := func(m report.Message) bool {
		return m.Arrived <= r.Returned && !strings.HasPrefix(m.Text, "307") && !strings.Contains(m.Text, "not_leader")
	}
	forwarded := tr.from(r.Node, r.Sent, r.Returned)
	tag, _, _ := strings.Cut(r.Value, "+")
	hasValue := func(m report.Message) bool { return strings.HasPrefix(m.Text, "POST /put") && m.Mentions(tag) }
	switch {
	case len(calls) == 0:
		return "no client has called " + first
	case r.IsUnknown:
	case !slices.ContainsFunc(link(first, report.Clients), isFinal):
		return first + " has not answered"
	case r.Via != "" && !slices.ContainsFunc(forwarded, isFinal):
		return r.Node + " has not answered"
	case slices.ContainsFunc(forwarded, hasValue):
		return r.Node + " has only forwarded it"
	}
	return ""
}

// syncMax bounds the time for which a node holds a message back until its disk has synced.
const syncMax = 50 * time.Millisecond

// refuteRole returns the messages that contradict a role. Those are Raft's, or the responses to probes.
func (tr trace) refuteRole(r report.Role, node string) trace {
	leads := r.Kind == report.Leading || r.Kind == report.Deposed
	return xslices.Filter(tr, func(m report.Message) bool {
		isOwn := m.From == node && r.From < m.Sent && m.Sent < r.To
		if m.About == "/leader" {
			return isOwn && m.Arrived != 0 && r.From <= m.Arrived && m.Arrived.Add(turnMax) < r.To && strings.HasPrefix(m.Text, "200") != leads
		}
		var kind string
		var term uint64
		_, _ = fmt.Sscanf(m.Text, "%s term %d", &kind, &term) // other messages leave the term 0
		if m.Region != r.Region || term == 0 || (kind != "MsgApp" && kind != "MsgHeartbeat") {
			return false
		}
		if leads {
			return (term == r.Term && m.From != node) || (isOwn && term > r.Term)
		}
		return isOwn && m.Sent.Sub(r.From) > syncMax
	})
}

// turnMax bounds the time for which a simulated process runs on, once a fault has begun.
const turnMax = 5 * time.Millisecond

// refuteImpairment returns the messages that have passed although an impairment rules that out.
func (tr trace) refuteImpairment(i world.Impairment, name func(world.NodeID) string) trace {
	return xslices.Filter(tr.from(name(i.Node), i.From().Add(turnMax), i.To()-1), func(m report.Message) bool {
		isCut := i.Kind == world.LinksCut && slices.Contains(xslices.Map(i.Peers, name), m.To)
		isStopped := (i.Kind == world.NodeDown || i.Kind == world.NodePaused) && !strings.HasPrefix(m.Text, "connection reset")
		return (isCut || isStopped) && m.Arrived != 0 && m.Arrived < i.To()
	})
}
