package pd

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

// TestScripts runs each datadriven script on a group of three members; see groupScript.run for the
// commands.
func TestScripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/published", func(t *testing.T, path string) {
		t.Parallel()
		s := &groupScript{pdGroup: newPDGroup(t, 3, startedAnHourAgo)}
		defer s.close()
		datadriven.RunTest(t, path, s.run)
	})
}

// groupScript is the state of a script.
type groupScript struct {
	*pdGroup
	// highest is the highest timestamp that the script has received.
	highest int64
}

// run executes one command and returns its output. The commands are:
//
//	lead member=N                        transfer the leadership
//	timestamp                            allocate one, and compare it with the earlier ones
//	barrier id=NAME ts=TS [ttl=SECONDS]  set a GC barrier, by default with the highest TTL
//	raise ts=TS                          advance both safe points
//	wait seconds=N                       let time pass
func (s *groupScript) run(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "lead":
		var member int
		d.ScanArgs(t, "member", &member)
		if old := s.awaitLeader(-1); old != member {
			s.mustCall(transferLeaderRequest(member))
			s.awaitLeader(old)
		}
		return fmt.Sprintf("member %d leads", s.leader())
	case "timestamp":
		return s.timestamp()
	case "barrier":
		b := &pdpb.GCBarrierInfo{TtlSeconds: math.MaxInt64}
		d.ScanArgs(t, "id", &b.BarrierId)
		d.ScanArgs(t, "ts", &b.BarrierTs)
		d.MaybeScanArgs(t, "ttl", &b.TtlSeconds)
		return s.updateSafePoints(&ordealpb.SafePointsRequest{Barrier: b})
	case "raise":
		var ts uint64
		d.ScanArgs(t, "ts", &ts)
		return s.updateSafePoints(&ordealpb.SafePointsRequest{Raise: &pdpb.GCState{TxnSafePoint: ts, GcSafePoint: ts}})
	case "wait":
		var seconds int
		d.ScanArgs(t, "seconds", &seconds)
		s.runFor(time.Duration(seconds) * time.Second)
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
	return ""
}

// timestamp allocates a timestamp, and describes it.
func (s *groupScript) timestamp() string {
	got := s.mustCall(tso(1)).GetTso().GetTimestamp()
	require.NotNil(s.t, got)
	ts := got.GetPhysical()<<logicalBits + got.GetLogical()
	if ts <= s.highest {
		return fmt.Sprintf("%d does not exceed %d", ts, s.highest)
	}
	s.highest = ts
	if clock := time.Duration(s.w.Now()) + s.cfg.ClockOrigin; got.GetPhysical() > clock.Milliseconds() {
		return "the highest so far, ahead of the clock"
	}
	return "the highest so far"
}

// updateSafePoints sends req, and describes the response.
func (s *groupScript) updateSafePoints(req *ordealpb.SafePointsRequest) string {
	resp := s.mustCall(wire.Wrap(&ordealpb.PDRequest{}, req)).GetSafePoints()
	if err := resp.GetHeader().GetError(); err != nil {
		return "refused: " + err.GetType().String()
	}
	out := fmt.Sprintf("safe point %d", resp.GetGcState().GetGcSafePoint())
	for _, b := range resp.GetGcState().GetGcBarriers() {
		out += fmt.Sprintf(", barrier %s at %d", b.GetBarrierId(), b.GetBarrierTs())
	}
	return out
}
