package store

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// A policy decides when and how much a store scans, reports, wakes or repeats. No run checks that, so
// the scripts in testdata/policies print it, tick by tick. After a deliberate change, update them with
// -rewrite, and read the difference.

// watch selects what a script prints as it happens.
type watch struct {
	// kinds lists the selected types of messages and states.
	kinds []string
	// store, unless it is 0, is the only sender of those messages, and the only owner of those states.
	store world.NodeID
	// ticks counts the ticks since the watch began.
	ticks int
	// states holds the last description of each selected state.
	states map[string]string
}

// watchCommand implements "watch [KIND...] [store=sN]", which replaces the previous watch. A KIND is one of
//
//   - the types of messages between stores that inflightMessage describes;
//   - Report, StoreReport or Lookup, for a region's or a store's heartbeat to PD, or a query about a region;
//   - the states sizes, ready, log, awake, regions or health, which are printed when they change.
func (s *script) watchCommand(d *datadriven.TestData) {
	s.watch = watch{states: map[string]string{}}
	for _, a := range d.CmdArgs {
		if a.Key == "store" {
			s.watch.store = s.node(a.Vals[0])
		} else {
			s.watch.kinds = append(s.watch.kinds, a.Key)
		}
	}
}

// selects reports whether the watch includes a kind of message or state of a store.
func (w *watch) selects(kind string, store world.NodeID) bool {
	return slices.Contains(w.kinds, kind) && (w.store == 0 || w.store == store)
}

// repeatCommand implements "quietly" and "repeat n=TIMES", which run each line of their input as a command.
// They replace # by the number of the round, and *N by a value of N bytes. They print only what the watch
// selects.
func (s *script) repeatCommand(d *datadriven.TestData) {
	n := 1
	d.MaybeScanArgs(s.t, "n", &n)
	var watched []string
	for round := range n {
		for line := range strings.Lines(strings.ReplaceAll(d.Input, "#", fmt.Sprintf("%03d", round))) {
			command, size, hasValue := strings.Cut(strings.TrimSpace(line), "*")
			if hasValue {
				command += strings.Repeat("v", int(s.parseUint(size)))
			}
			for printed := range strings.Lines(s.do(command)) {
				if strings.HasPrefix(printed, "tick ") {
					watched = append(watched, printed)
				}
			}
		}
	}
	s.out.Reset()
	s.out.WriteString(strings.Join(watched, ""))
}

// printWatchedMessage prints a message between stores, if the watch selects it.
func (s *script) printWatchedMessage(l inflightMessage) {
	if !s.watch.selects(l.kind, l.from) {
		return
	}
	fields := ""
	switch pkt := proto.CloneOf(l.pkt); {
	case pkt.GetAlive() != nil:
		a := pkt.GetAlive()
		a.StoreId, a.Nonce, a.EchoNonce = 0, 0, 0
		fields = formatFields(a)
	case len(pkt.GetSnapshotChunks()) > 0:
		c := pkt.GetSnapshotChunks()[0]
		c.Id, c.RegionId, c.FromPeer, c.ToPeer, c.Header, c.Data = 0, 0, nil, nil, nil, nil
		c.Seq, c.Checksum, c.StreamChecksum = 0, 0, 0
		fields = formatFields(c)
	case len(pkt.GetSnapshotAcks()) > 0:
		a := pkt.GetSnapshotAcks()[0]
		a.Id, a.RegionId, a.FromPeer, a.ToPeer = 0, 0, nil, nil
		fields = formatFields(a)
	case len(pkt.GetMergeQueries()) > 0 && pkt.GetMergeQueries()[0].GetCommit() != nil:
		fields = "with the CommitMerge"
	case len(pkt.GetMergeAnswers()) > 0:
		fields = pkt.GetMergeAnswers()[0].GetOutcome().String()
	}
	s.printf("%s", strings.TrimSpace(fmt.Sprintf("tick %d: %v  %s", s.watch.ticks, l, fields)))
}

// printWatchedRequest prints a store's request to PD, if the watch selects it.
func (s *script) printWatchedRequest(from world.NodeID, payload []byte) {
	if len(s.watch.kinds) == 0 {
		return
	}
	req := wire.MustDecode[ordealpb.PDRequest](payload)
	var kind, text string
	switch body := wire.Inner(req).(type) {
	case *pdpb.RegionHeartbeatRequest:
		kind, text = "Report", formatReport(body, req.GetPeerProgress())
	case *pdpb.StoreHeartbeatRequest:
		stats := body.GetStats()
		stats.StoreId, stats.UsedSize = 0, 0 // the size depends on the engine's formats
		stats.Capacity >>= 20
		stats.Available >>= 20
		kind, text = "StoreReport", "reports itself: "+formatFields(stats)
	case *pdpb.GetRegionByIDRequest:
		kind, text = "Lookup", fmt.Sprintf("looks up r%d", body.GetRegionId())
	case *pdpb.GetRegionRequest:
		kind, text = "Lookup", fmt.Sprintf("looks up key %q", body.GetRegionKey())
	}
	if s.watch.selects(kind, from) {
		s.printf("tick %d: s%d %s", s.watch.ticks, from, text)
	}
}

// formatReport describes a region's heartbeat, of which it clears the fields that it abbreviates.
func formatReport(hb *pdpb.RegionHeartbeatRequest, progress []*ordealpb.PeerProgress) string {
	epoch := hb.GetRegion().GetRegionEpoch()
	subject := fmt.Sprintf("reports r%d v%d c%d:", hb.GetRegion().GetId(), epoch.GetVersion(), epoch.GetConfVer())
	hb.Header, hb.Region, hb.Leader = nil, nil, nil
	parts := []string{subject, formatFields(hb)}
	for _, p := range progress {
		parts = append(parts, "progress{"+formatFields(p)+"}")
	}
	return strings.Join(parts, " ")
}

// printWatchedStates prints the states that the watch selects, if they have changed.
func (s *script) printWatchedStates() {
	for _, kind := range s.watch.kinds {
		for _, m := range s.machines {
			if m.down || !s.watch.selects(kind, m.id) {
				continue
			}
			key, text := fmt.Sprint(kind, m.id), describeState(m.node, kind)
			if text != s.watch.states[key] {
				s.watch.states[key] = text
				s.printf("tick %d: s%d %s: %s", s.watch.ticks, m.id, kind, text)
			}
		}
	}
}

// describeState describes one kind of a store's state. It returns "" for a kind of message.
func describeState(node *Store, kind string) string {
	switch kind {
	case "ready":
		return fmt.Sprint(node.CheckCaughtUp() == nil)
	case "health":
		_, disk, reachesPD := node.health.report()
		return fmt.Sprintf("%v %v reaches_pd=%t", node.space.state(), disk, reachesPD)
	}
	var parts []string
	for _, p := range node.sortedPeers {
		id := p.region.GetId()
		switch {
		case kind == "sizes" && p.size.scan != nil:
			parts = append(parts, fmt.Sprintf("r%d scanning", id))
		case kind == "sizes":
			parts = append(parts, fmt.Sprintf("r%d scanned %d B in %d keys", id, p.size.scannedBytes, p.size.scannedKeys))
		case kind == "log":
			parts = append(parts, fmt.Sprintf("r%d after %d", id, p.group.Truncated().Index))
		case kind == "awake":
			parts = append(parts, fmt.Sprintf("r%d %t", id, !p.hibernation.isHibernating()))
		case kind == "regions":
			parts = append(parts, fmt.Sprintf("r%d from %q leads=%t frozen=%t",
				id, p.region.GetStartKey(), p.group.IsLeader(), p.isMerging()))
		}
	}
	return strings.Join(parts, ", ")
}
