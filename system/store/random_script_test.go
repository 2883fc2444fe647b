package store

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/testutil"
	"ordeal/internal/xrand"
	"ordeal/world"
)

var (
	randomScripts = flag.Int("scripts", testutil.Seeds(40, 2000), "number of scripts that TestRandomScripts runs")
	firstSeed     = flag.Int("story", 1, "seed of the first random script")
)

// randomScript is a script generated from a seed. Regions split, merge and move while disks stall,
// stores lose power and messages are delayed. It costs about 1% of a full cluster simulation, so it
// can reach states that need four concurrent conditions.
type randomScript struct {
	*script
	rng        *rand.Rand
	transcript []string
	puts       int
	// last holds the approximate last value written to each key.
	last map[string]string
	// stores is the number of stores ever created.
	stores int
	// minVoters is the minimum number of voters per region.
	minVoters int
	// injectCorruption is set if this script corrupts replicas.
	injectCorruption bool
	// corruptStore is the store to which corruption is confined until that store has found and
	// removed it.
	corruptStore *machine
	// corruptionDetected is set once corruptStore has found the corruption.
	corruptionDetected bool
	// blockCorrupted is set if a block was corrupted, which may go undetected until the end.
	blockCorrupted bool
}

// TestRandomScripts checks that no store panics, no invariant is violated, no read is stale and no
// acknowledged write is lost. After all faults are healed, every region must be complete, accept
// writes and reside exactly on the stores that PD lists. On failure it prints the generated script.
func TestRandomScripts(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*randomScripts; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			z := &randomScript{
				script: &script{t: t},
				rng:    rand.New(rand.NewPCG(uint64(seed), 0)),
				last:   map[string]string{},
			}
			z.clients = &history{}
			defer func() {
				if x := recover(); x != nil {
					t.Errorf("panic: %v", x)
				}
				if t.Failed() {
					t.Log("script:\n" + strings.Join(z.transcript, "\n"))
				}
			}()
			defer z.close()
			z.startCluster()
			for range 30 + z.rng.IntN(100) {
				if z.randomStep(); t.Failed() {
					return
				}
			}
			if z.healAndQuiesce(); !t.Failed() {
				z.verify()
			}
		})
	}
}

// close frees the simulated disks.
func (s *randomScript) close() {
	for _, m := range s.machines {
		if !m.down {
			s.must(m.disk.Close())
		}
	}
}

// exec runs a command and returns its output. It skips commands for a region that has no leader,
// which can happen during splits and merges.
func (s *randomScript) exec(format string, args ...any) string {
	cmd := fmt.Sprintf(format, args...)
	words := strings.Fields(cmd)
	for _, w := range words[1:] {
		name, id, _ := strings.Cut(w, "=")
		takesRegion := slices.Contains([]string{"split", "merge", "change", "transfer", "check"}, words[0])
		if name != "into" && (name != "region" || !takesRegion) {
			continue
		}
		if _, v := s.findLeader(s.parseUint(id), ""); v == nil {
			return ""
		}
	}
	s.transcript = append(s.transcript, cmd+"\n----")
	s.transcript = append(s.transcript, s.do(cmd))
	return s.transcript[len(s.transcript)-1]
}

func (s *randomScript) startCluster() {
	s.minVoters = 1 + s.rng.IntN(2)
	s.injectCorruption = xrand.OneIn(s.rng, 3)
	if s.injectCorruption {
		s.minVoters = 3 // a majority must remain without the quarantined peer
	}
	options := ""
	for _, o := range []string{
		"hibernate=20 report=40",
		"leases",
		"receiving=1",
		"sending=1",
		"chunk=5 window=2",
		"ingest=10 table=20",
		"in-flight=3",
	} {
		if xrand.OneIn(s.rng, 3) {
			options += " " + o
		}
	}
	if !s.injectCorruption && xrand.OneIn(s.rng, 3) {
		options += " split-keys=6" // a corrupted key could become a split key
	}
	s.stores = 3 + s.rng.IntN(3)
	s.exec("cluster stores=%d log=%d%s", s.stores, 6+s.rng.IntN(20), options)
	s.exec("split region=1 key=(g,p)")
	s.exec("tick n=40")
	for _, r := range s.regionsWithLeader() {
		s.exec("transfer region=%d to=s%d", r.GetId(), 1+s.rng.IntN(3))
	}
	for _, m := range s.machines {
		if s.cfg.LeaseReads && xrand.OneIn(s.rng, 2) {
			s.exec("slow s%d", m.id)
		}
	}
	s.exec("tick n=3")
}

// randomStep performs one random step.
func (s *randomScript) randomStep() {
	led := s.regionsWithLeader()
	if len(led) == 0 {
		s.exec("tick n=10")
		return
	}
	r := led[s.rng.IntN(len(led))]
	k := s.rng.IntN(100)
	switch {
	case k < 16:
		s.sendOperation(s.randomStore(), r)
	case k < 20:
		s.depose(r)
	case k < 27:
		s.changeDuringStall(r, func() { s.split(r) })
	case k < 43:
		s.merge(r, led)
	case k < 55:
		s.changeDuringStall(r, func() { s.changeMembership(r) })
	case k < 66:
		s.randomFault()
	case k < 75:
		s.randomMessageFault()
	case k < 78:
		s.togglePower(s.randomStore())
	case k < 81 && s.injectCorruption && xrand.OneIn(s.rng, 4):
		s.corruptBlock(s.randomStore())
	case k < 81 && s.injectCorruption:
		s.corruptValue(r)
	case k < 81 && xrand.OneIn(s.rng, 3):
		s.wipe(s.randomStore())
	case k < 91:
		s.exec("tick n=%d", 1+s.rng.IntN(12))
	default:
		s.exec("tick s%d n=%d", s.randomStore().id, 1+s.rng.IntN(25))
	}
}

// regionsWithLeader returns the regions that have a leader, sorted by ID.
func (s *randomScript) regionsWithLeader() (rs []*metapb.Region) {
	best := map[uint64]event.Peer{}
	for _, m := range s.machines {
		for _, v := range m.node.Peers() {
			if id := v.Region.GetId(); !m.down && v.Leader && v.Term >= best[id].Term {
				best[id] = v
			}
		}
	}
	for id := range s.pd.next {
		if v, ok := best[id]; ok {
			rs = append(rs, v.Region)
		}
	}
	return rs
}

func (s *randomScript) randomStore() *machine { return s.machines[s.rng.IntN(len(s.machines))] }

// keys returns the single-letter client keys in r. All but the first are valid split keys.
func (s *randomScript) keys(r *metapb.Region) (keys []string) {
	for k := 'a'; k <= 'z'; k++ {
		if region.Contains(r, []byte(string(k))) {
			keys = append(keys, string(k))
		}
	}
	return keys
}

// split splits r at one or more keys.
func (s *randomScript) split(r *metapb.Region) {
	keys := s.keys(r)[1:]
	s.rng.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	keys = keys[:min(len(keys), 1+s.rng.IntN(4)/2)]
	if len(keys) > 0 {
		slices.Sort(keys)
		s.exec("split region=%d key=(%s)%s", r.GetId(), strings.Join(keys, ","), []string{"", " right"}[s.rng.IntN(2)])
	}
}

// sendOperation sends one random operation to r, or two in the same turn.
func (s *randomScript) sendOperation(m *machine, r *metapb.Region) {
	if m.down {
		return
	}
	if xrand.OneIn(s.rng, 4) {
		s.exec("turn s%d\n%s\n%s", m.id, s.randomOperation(r), s.randomOperation(r))
		return
	}
	verb, rest, _ := strings.Cut(s.randomOperation(r), " ")
	s.exec("%s s%d %s", verb, m.id, rest)
}

// randomOperation returns a random operation on r. Written values are unique.
func (s *randomScript) randomOperation(r *metapb.Region) string {
	keys := s.keys(r)
	one := keys[s.rng.IntN(len(keys))]
	other := keys[s.rng.IntN(len(keys))]
	old := cmp.Or(s.last[one], "none")
	s.puts++
	v := fmt.Sprint(s.puts)
	from := []string{"", " from=any"}[s.rng.IntN(2)]
	switch s.rng.IntN(12) {
	case 0:
		return "get " + one + from
	case 1:
		return "scan " + formatScriptKey(r.GetStartKey()) + " " + formatScriptKey(r.GetEndKey()) + from
	case 2:
		return fmt.Sprintf("rscan %s %s region=%d%s", formatScriptKey(r.GetEndKey()), formatScriptKey(r.GetStartKey()),
			r.GetId(), from)
	case 3:
		return "mget " + one + " " + other + from
	case 4:
		return "cad " + one + " " + old
	case 5:
		return "delete-range " + min(one, other) + " " + max(one, other) + "0"
	case 6:
		s.last[one] = v
		return "cas " + one + " " + old + " " + v
	case 7:
		if one != other {
			s.last[one] = v
			s.last[other] = v
			return "mput " + one + " " + v + " " + other + " " + v
		}
	}
	s.last[one] = v
	return "put " + one + " " + v
}

// formatScriptKey formats a key for a script, using "-" for the empty key.
func formatScriptKey(key []byte) string { return cmp.Or(string(key), "-") }

// put writes a random key in r.
func (s *randomScript) put(m *machine, r *metapb.Region) {
	if keys := s.keys(r); !m.down {
		s.puts++
		s.exec("put s%d %s %d", m.id, keys[s.rng.IntN(len(keys))], s.puts)
	}
}

// depose isolates the leader of r and sends it a read once another leader may have been elected:
// after an election timeout, or immediately during a leader transfer.
func (s *randomScript) depose(r *metapb.Region) {
	old, _ := s.findLeader(r.GetId(), "")
	next := s.randomStore()
	keys := s.keys(r)
	key := keys[s.rng.IntN(len(keys))]
	if xrand.OneIn(s.rng, 3) {
		// one peer campaigns early, while the others hold promises that a restart may erase
		s.exec("cut s%d s%d", old.id, next.id)
		s.exec("tick n=%d", 7+s.rng.IntN(6))
	}
	if xrand.OneIn(s.rng, 2) {
		s.exec("linger")
	}
	s.exec("get s%d %s", old.id, key)
	transfers := xrand.OneIn(s.rng, 3) && region.FindPeer(r, uint64(next.id)) != nil
	if transfers {
		s.exec("hold MsgTimeoutNow")
		s.exec("transfer region=%d to=s%d", r.GetId(), next.id)
	}
	if xrand.OneIn(s.rng, 3) {
		m := s.randomStore()
		s.togglePower(m)
		s.togglePower(m)
	}
	s.exec("cut s%d", old.id)
	if transfers {
		s.exec("deliver-late")
	} else {
		s.exec("tick n=%d", []int{1, 4, 9, 10, 11, 14}[s.rng.IntN(6)])
	}
	if now, _ := s.findLeader(r.GetId(), ""); now != nil && now != old {
		s.puts++
		s.exec("put s%d %s %d", now.id, key, s.puts)
	}
	if !old.down {
		s.exec("get s%d %s%s", old.id, key, []string{"", " from=any"}[s.rng.IntN(2)])
	}
}

// changeDuringStall runs change on r, often while the leader's disk is stalled. Clients keep sending
// requests for the old epoch, which the leader accepts until it applies the change. The leader may
// lose power with the change only partly synced.
func (s *randomScript) changeDuringStall(r *metapb.Region, change func()) {
	m, _ := s.findLeader(r.GetId(), "")
	if xrand.OneIn(s.rng, 2) {
		change()
		return
	}
	s.exec("stall s%d", m.id)
	s.sendOperation(m, r)
	change()
	s.sendOperation(m, r)
	s.sendOperation(m, r)
	for range s.rng.IntN(4) {
		s.exec("sync-once s%d", m.id)
	}
	if xrand.OneIn(s.rng, 4) {
		s.togglePower(m)
		s.togglePower(m)
	}
	s.exec("sync s%d", m.id)
}

// merge merges r into a neighbor, often while a store's disk is stalled. That store may then lose
// power.
func (s *randomScript) merge(r *metapb.Region, led []*metapb.Region) {
	m := s.randomStore()
	for _, into := range led {
		if !areAdjacent(r, into) || xrand.OneIn(s.rng, 2) {
			continue
		}
		if lead, _ := s.findLeader(r.GetId(), ""); lead != nil && xrand.OneIn(s.rng, 2) {
			m = lead
		}
		if xrand.OneIn(s.rng, 2) {
			s.exec("stall s%d", m.id)
		}
		if xrand.OneIn(s.rng, 2) {
			s.exec("hold MergeQuery")
		}
		s.put(m, r)
		s.exec("merge region=%d into=%d", r.GetId(), into.GetId())
		if xrand.OneIn(s.rng, 2) {
			s.sendOperation(m, into)
		}
		if xrand.OneIn(s.rng, 2) && !m.down {
			s.togglePower(m)
			s.exec("tick n=%d", 1+s.rng.IntN(40))
			s.exec("deliver-late")
			s.togglePower(m)
		}
		return
	}
}

// changeMembership adds or removes a peer of r, transfers leadership, or changes voters.
func (s *randomScript) changeMembership(r *metapb.Region) {
	m := s.randomStore()
	if xrand.OneIn(s.rng, 2) && s.removeLostPeer(r) {
		return
	}
	on := region.FindPeer(r, uint64(m.id))
	switch {
	case region.IsJoint(r) && xrand.OneIn(s.rng, 2):
		s.exec("change region=%d", r.GetId())
	case on == nil && xrand.OneIn(s.rng, 3):
		s.exec("change region=%d add-learner=s%d", r.GetId(), m.id)
	case on == nil || !region.IsVoter(on):
		s.exec("change region=%d add=s%d", r.GetId(), m.id)
	case xrand.OneIn(s.rng, 3):
		s.exec("transfer region=%d to=s%d", r.GetId(), m.id)
	case xrand.OneIn(s.rng, 3) && region.CountVoters(r) >= s.minVoters:
		s.swap(r, m)
	case xrand.OneIn(s.rng, 3) && region.CountVoters(r) >= s.minVoters:
		s.replace(r, m)
	case region.CountVoters(r) > s.minVoters:
		s.exec("change region=%d remove=s%d", r.GetId(), m.id)
	}
}

// swap demotes a voter of r and promotes a learner in one joint change.
func (s *randomScript) swap(r *metapb.Region, from *machine) {
	for _, p := range r.GetPeers() {
		if !region.IsVoter(p) {
			s.exec("change region=%d add=s%d add-learner=s%d%s", r.GetId(), p.GetStoreId(), from.id,
				[]string{"", " explicit"}[s.rng.IntN(2)])
			return
		}
	}
}

// replace replaces a voter of r with a new, empty peer in one change.
func (s *randomScript) replace(r *metapb.Region, from *machine) {
	if to := s.randomStore(); region.FindPeer(r, uint64(to.id)) == nil {
		s.exec("change region=%d add=s%d remove=s%d%s", r.GetId(), to.id, from.id,
			[]string{"", " explicit"}[s.rng.IntN(2)])
	}
}

// corruptValue corrupts a value in one replica of r and runs a consistency check before any client can
// read it.
func (s *randomScript) corruptValue(r *metapb.Region) {
	s.exec("discard")
	s.exec("heal")
	s.exec("sync")
	s.exec("tick n=20") // a majority must be up to date to identify the bad replica
	_, v := s.findLeader(r.GetId(), "")
	down := s.anyDown()
	detected := s.corruptStore != nil && s.corruptionDetected && !s.blockCorrupted
	if detected && !down && len(s.corruptStore.node.Quarantined()) == 0 {
		s.corruptStore.corrupted = false
		s.corruptStore = nil
		s.corruptionDetected = false
	}
	m := cmp.Or(s.corruptStore, s.randomStore())
	unavailable := down || v == nil || v.Merging
	if unavailable || region.FindPeer(v.Region, uint64(m.id)) == nil || region.CountVoters(v.Region) < 3 {
		return // a frozen region cannot be checked
	}
	r = v.Region
	s.corruptStore = m
	s.exec("spoil s%d %s0 %s", m.id, r.GetStartKey(), corruptMarker) // all region boundaries are letters
	s.exec("check region=%d", r.GetId())
	s.exec("tick n=3")
	s.corruptionDetected = len(m.node.Quarantined()) > 0
}

// anyDown reports whether any store is down.
func (s *randomScript) anyDown() bool {
	return slices.ContainsFunc(s.machines, func(m *machine) bool { return m.down })
}

// canLose reports whether every region can tolerate the permanent loss of m.
func (s *randomScript) canLose(m *machine) bool {
	if s.anyDown() {
		return false
	}
	s.exec("discard")
	s.exec("heal")
	s.exec("sync")
	if s.exec("tick n=30"); s.nonQuiescentReason() != "" {
		return false
	}
	for _, r := range s.regionsWithLeader() {
		_, lead := s.findLeader(r.GetId(), "")
		for _, p := range r.GetPeers() {
			if s.view(s.machine(world.NodeID(p.GetStoreId())), r.GetId()).Applied != lead.Applied {
				return false
			}
		}
		if region.IsJoint(r) || region.CountVoters(r) < 3 && region.FindPeer(r, uint64(m.id)) != nil {
			return false
		}
	}
	return true
}

// corruptBlock corrupts a block of user data on a store's disk.
func (s *randomScript) corruptBlock(m *machine) {
	if s.blockCorrupted || s.corruptStore != nil && s.corruptStore != m || !s.canLose(m) {
		return
	}
	s.corruptStore = m
	s.blockCorrupted = true
	s.exec("crash s%d keep=all", m.id)
	s.exec("rot s%d from=a", m.id)
	s.exec("restart s%d", m.id)
}

// wipe permanently removes a store and its disk, and adds a new store.
func (s *randomScript) wipe(m *machine) {
	if len(s.machines) == 3 && xrand.OneIn(s.rng, 2) || !s.canLose(m) {
		return
	}
	s.exec("wipe s%d", m.id)
	s.stores++
	s.exec("add-store s%d", s.stores)
	s.exec("tick n=15") // let the other stores detect the failure
}

// removeLostPeer removes a peer of r that was on a removed store, if there is one, as PD would.
func (s *randomScript) removeLostPeer(r *metapb.Region) bool {
	for _, p := range r.GetPeers() {
		if s.machine(world.NodeID(p.GetStoreId())) == nil {
			s.exec("change region=%d remove=s%d", r.GetId(), p.GetStoreId())
			return true
		}
	}
	return false
}

// randomFault injects or heals a network, disk or clock fault.
func (s *randomScript) randomFault() {
	m := s.randomStore()
	switch s.rng.IntN(7) {
	case 0:
		s.exec("cut s%d s%d", m.id, s.randomStore().id)
	case 1:
		s.exec("heal")
	case 2:
		s.exec("stall s%d", m.id)
	case 3:
		if !m.down {
			s.exec("sync-once s%d", m.id)
		}
	case 4:
		s.exec("linger")
	case 5:
		s.exec("jump s%d", m.id)
	default:
		s.exec("sync")
	}
}

// randomMessageFault delays, duplicates or drops messages of a random type.
func (s *randomScript) randomMessageFault() {
	if xrand.OneIn(s.rng, 2) {
		s.exec("deliver-late%s", []string{"", " keep", " reverse"}[s.rng.IntN(3)])
		return
	}
	kinds := []string{
		"MsgApp", "MsgAppResp", "MsgHeartbeat", "MsgHeartbeatResp",
		"MsgPreVote", "MsgVote", "MsgVoteResp", "MsgTimeoutNow",
		"Chunk", "ChunkAck", "FinalAck", "Probe", "MergeQuery", "MergeAnswer", "Tombstone",
	}
	how := []string{"hold", "copy", "drop", "drop-next"}[s.rng.IntN(4)]
	kind := kinds[s.rng.IntN(len(kinds))]
	if how != "copy" && strings.HasPrefix(kind, "MsgVote") {
		how = "drop-next" // a peer whose votes are always lost would keep starting elections
	}
	s.exec("%s %s to=s%d", how, kind, s.randomStore().id)
}

// togglePower restarts m if it is down, or crashes it if all stores are up.
func (s *randomScript) togglePower(m *machine) {
	down := 0
	for _, o := range s.machines {
		if o.down {
			down++
		}
	}
	switch {
	case m.down:
		s.exec("restart s%d", m.id)
	case down == 0:
		s.exec("crash s%d keep=%d", m.id, s.rng.IntN(6))
	}
}

// healAndQuiesce heals all faults and waits until the cluster is quiescent.
func (s *randomScript) healAndQuiesce() {
	s.exec("discard")
	s.exec("heal")
	s.exec("sync")
	for _, m := range s.machines {
		if m.down {
			s.exec("restart s%d", m.id)
		}
	}
	why := "not checked yet"
	for round := range 25 {
		if s.exec("tick n=100"); s.t.Failed() {
			return
		}
		why = s.nonQuiescentReason()
		if why == "" && (round > 0 || !s.injectCorruption) {
			// check for corrupt blocks at least once
			return
		}
		for _, r := range s.regionsWithLeader() {
			switch { // act as PD would
			case region.IsJoint(r):
				s.exec("change region=%d", r.GetId())
			case !s.removeLostPeer(r) && s.injectCorruption:
				s.exec("check region=%d", r.GetId())
			}
		}
	}
	s.t.Error("cluster did not quiesce: " + why + "\n" + s.do("regions"))
}

// verify writes to every region, scans every replica, and checks the client history.
func (s *randomScript) verify() {
	for _, r := range s.regionsWithLeader() {
		m, _ := s.findLeader(r.GetId(), "")
		s.put(m, r)
		for _, p := range r.GetPeers() {
			s.exec("scan s%d %s %s from=any", p.GetStoreId(), formatScriptKey(r.GetStartKey()),
				formatScriptKey(r.GetEndKey()))
		}
	}
	s.exec("tick n=100")
	for _, c := range s.calls {
		s.t.Errorf("%s: no response", c.label)
	}
	s.clients.check(s.t, s.inv)
}

// nonQuiescentReason returns the reason that the cluster is not quiescent, or "".
func (s *randomScript) nonQuiescentReason() string {
	want := map[string]uint64{}
	for key, first := "", true; first || key != ""; first = false {
		r := s.pd.regionOf([]byte(key))
		if r == nil {
			return "PD has no region for key " + key
		}
		for _, p := range r.GetPeers() {
			want[fmt.Sprintf("s%d r%d", p.GetStoreId(), r.GetId())] = p.GetId()
		}
		key = string(r.GetEndKey())
	}
	for _, m := range s.machines {
		for _, v := range m.node.Peers() {
			on := fmt.Sprintf("s%d r%d", m.id, v.Region.GetId())
			if want[on] != v.Peer || !v.Initialized || v.Merging {
				return fmt.Sprintf("s%d has peer %d of %s, frozen: %t", m.id, v.Peer,
					region.Format(v.Region), v.Merging)
			}
			delete(want, on)
		}
	}
	if len(want) > 0 {
		return fmt.Sprintf("missing peers: %v", want)
	}
	return ""
}
