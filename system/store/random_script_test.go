package store

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/testutil"
	"ordeal/world"
)

var (
	randomScripts = flag.Int("stories", testutil.Size(40, 2000), "number of scripts that TestRandomScripts runs")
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
	// stores is the number of stores ever created. minVoters is the minimum number of voters per
	// region.
	stores, minVoters int
	// injectCorruption is set if this script corrupts replicas. Corruption is confined to one
	// store, corruptStore, until that store has found and removed it. A corrupt block may go
	// undetected until the end.
	corrupts              bool
	corruptStore          *machine
	found, blockCorrupted bool
}

// TestRandomScripts checks that no store panics, no invariant is violated, no read is stale and no
// acknowledged write is lost. After all faults are healed, every region must be complete, accept
// writes and reside exactly on the stores that PD lists. On failure it prints the generated script.
func TestRandomScripts(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*randomScripts; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			z := &randomScript{script: &script{t: t}, rng: rand.New(rand.NewPCG(uint64(seed), 0)), last: map[string]string{}}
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
			z.begin()
			for range 30 + z.rng.IntN(100) {
				if z.turn(); t.Failed() {
					return
				}
			}
			if z.end(); !t.Failed() {
				z.verify()
			}
		})
	}
}

// close frees the simulated disks.
func (z *randomScript) close() {
	for _, m := range z.machines {
		if !m.down {
			z.must(m.disk.Close())
		}
	}
}

// exec runs a command and returns its output. It skips commands for a region that has no leader,
// which can happen during splits and merges.
func (z *randomScript) exec(format string, args ...any) string {
	cmd := fmt.Sprintf(format, args...)
	words := strings.Fields(cmd)
	for _, w := range words[1:] {
		name, id, _ := strings.Cut(w, "=")
		if name != "into" && (name != "region" || !slices.Contains([]string{"split", "merge", "change", "transfer", "check"}, words[0])) {
			continue
		}
		if _, v := z.leads(z.number(id), ""); v == nil {
			return ""
		}
	}
	z.transcript = append(z.transcript, cmd+"\n----")
	z.transcript = append(z.transcript, z.do(cmd))
	return z.transcript[len(z.transcript)-1]
}

// oneIn returns true with probability 1/n.
func (z *randomScript) oneIn(n int) bool { return z.rng.IntN(n) == 0 }

func (z *randomScript) begin() {
	z.minVoters = 1 + z.rng.IntN(2)
	if z.corrupts = z.oneIn(3); z.corrupts {
		z.minVoters = 3 // a majority must remain without the quarantined peer
	}
	options := ""
	for _, o := range []string{"hibernate=20 report=40", "leases", "receiving=1", "sending=1", "chunk=5 window=2", "in-flight=3"} {
		if z.oneIn(3) {
			options += " " + o
		}
	}
	if !z.corrupts && z.oneIn(3) {
		options += " split-keys=6 merge-keys=2 rest=10" // a corrupted key could become a split key
	}
	z.stores = 3 + z.rng.IntN(3)
	z.exec("cluster stores=%d log=%d%s", z.stores, 6+z.rng.IntN(20), options)
	z.exec("split region=1 key=(g,p)")
	z.exec("tick n=40")
	for _, r := range z.led() {
		z.exec("transfer region=%d to=s%d", r.GetId(), 1+z.rng.IntN(3))
	}
	for _, m := range z.machines {
		if z.cfg.LeaseReads && z.oneIn(2) {
			z.exec("slow s%d", m.id)
		}
	}
	z.exec("tick n=3")
}

// turn performs one random step.
func (z *randomScript) turn() {
	led := z.led()
	if len(led) == 0 {
		z.exec("tick n=10")
		return
	}
	r := led[z.rng.IntN(len(led))]
	switch k := z.rng.IntN(100); {
	case k < 16:
		z.sendOperation(z.store(), r)
	case k < 20:
		z.depose(r)
	case k < 27:
		z.changeDuringStall(r, func() { z.split(r) })
	case k < 43:
		z.merge(r, led)
	case k < 55:
		z.changeDuringStall(r, func() { z.move(r) })
	case k < 66:
		z.randomFault()
	case k < 75:
		z.message()
	case k < 78:
		z.togglePower(z.store())
	case k < 81 && z.corrupts && z.oneIn(4):
		z.corruptBlock(z.store())
	case k < 81 && z.corrupts:
		z.corruptValue(r)
	case k < 81 && z.oneIn(3):
		z.wipe(z.store())
	case k < 91:
		z.exec("tick n=%d", 1+z.rng.IntN(12))
	default:
		z.exec("tick s%d n=%d", z.store().id, 1+z.rng.IntN(25))
	}
}

// led returns the regions that have a leader, sorted by ID.
func (z *randomScript) led() (rs []*metapb.Region) {
	best := map[uint64]event.Peer{}
	for _, m := range z.machines {
		for _, v := range m.node.Peers() {
			if id := v.Region.GetId(); !m.down && v.Leader && v.Term >= best[id].Term {
				best[id] = v
			}
		}
	}
	for id := range z.pd.next {
		if v, ok := best[id]; ok {
			rs = append(rs, v.Region)
		}
	}
	return rs
}

func (z *randomScript) store() *machine { return z.machines[z.rng.IntN(len(z.machines))] }

// keys returns the single-letter client keys in r. All but the first are valid split keys.
func (z *randomScript) keys(r *metapb.Region) (keys []string) {
	for k := 'a'; k <= 'z'; k++ {
		if region.Contains(r, []byte(string(k))) {
			keys = append(keys, string(k))
		}
	}
	return keys
}

// split splits r at one or more keys.
func (z *randomScript) split(r *metapb.Region) {
	keys := z.keys(r)[1:]
	z.rng.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	if keys = keys[:min(len(keys), 1+z.rng.IntN(4)/2)]; len(keys) > 0 {
		slices.Sort(keys)
		z.exec("split region=%d key=(%s)%s", r.GetId(), strings.Join(keys, ","), []string{"", " right"}[z.rng.IntN(2)])
	}
}

// sendOperation sends one random operation to r, or two in the same turn.
func (z *randomScript) sendOperation(m *machine, r *metapb.Region) {
	if m.down {
		return
	}
	if z.oneIn(4) {
		z.exec("turn s%d\n%s\n%s", m.id, z.operation(r), z.operation(r))
		return
	}
	verb, rest, _ := strings.Cut(z.operation(r), " ")
	z.exec("%s s%d %s", verb, m.id, rest)
}

// operation returns a random operation on r. Written values are unique.
func (z *randomScript) operation(r *metapb.Region) string {
	keys := z.keys(r)
	one, other := keys[z.rng.IntN(len(keys))], keys[z.rng.IntN(len(keys))]
	old := cmp.Or(z.last[one], "none")
	z.puts++
	v := fmt.Sprint(z.puts)
	from := []string{"", " from=any"}[z.rng.IntN(2)]
	switch z.rng.IntN(12) {
	case 0:
		return "get " + one + from
	case 1:
		return "scan " + dash(r.GetStartKey()) + " " + dash(r.GetEndKey()) + from
	case 2:
		return fmt.Sprintf("rscan %s %s region=%d%s", dash(r.GetEndKey()), dash(r.GetStartKey()), r.GetId(), from)
	case 3:
		return "mget " + one + " " + other + from
	case 4:
		return "cad " + one + " " + old
	case 5:
		return "delete-range " + min(one, other) + " " + max(one, other) + "0"
	case 6:
		z.last[one] = v
		return "cas " + one + " " + old + " " + v
	case 7:
		if one != other {
			z.last[one], z.last[other] = v, v
			return "mput " + one + " " + v + " " + other + " " + v
		}
	}
	z.last[one] = v
	return "put " + one + " " + v
}

// dash formats a key for a script, using "-" for the empty key.
func dash(key []byte) string { return cmp.Or(string(key), "-") }

// put writes a random key in r.
func (z *randomScript) put(m *machine, r *metapb.Region) {
	if keys := z.keys(r); !m.down {
		z.puts++
		z.exec("put s%d %s %d", m.id, keys[z.rng.IntN(len(keys))], z.puts)
	}
}

// depose isolates the leader of r and sends it a read once another leader may have been elected:
// after an election timeout, or immediately during a leader transfer.
func (z *randomScript) depose(r *metapb.Region) {
	old, _ := z.leads(r.GetId(), "")
	next, keys := z.store(), z.keys(r)
	key := keys[z.rng.IntN(len(keys))]
	if z.oneIn(3) {
		// one peer campaigns early, while the others hold promises that a restart may erase
		z.exec("cut s%d s%d", old.id, next.id)
		z.exec("tick n=%d", 7+z.rng.IntN(6))
	}
	if z.oneIn(2) {
		z.exec("linger")
	}
	z.exec("get s%d %s", old.id, key)
	transfers := z.oneIn(3) && region.FindPeer(r, uint64(next.id)) != nil
	if transfers {
		z.exec("hold MsgTimeoutNow")
		z.exec("transfer region=%d to=s%d", r.GetId(), next.id)
	}
	if z.oneIn(3) {
		m := z.store()
		z.togglePower(m)
		z.togglePower(m)
	}
	z.exec("cut s%d", old.id)
	if transfers {
		z.exec("deliver-late")
	} else {
		z.exec("tick n=%d", []int{1, 4, 9, 10, 11, 14}[z.rng.IntN(6)])
	}
	if now, _ := z.leads(r.GetId(), ""); now != nil && now != old {
		z.puts++
		z.exec("put s%d %s %d", now.id, key, z.puts)
	}
	if !old.down {
		z.exec("get s%d %s%s", old.id, key, []string{"", " from=any"}[z.rng.IntN(2)])
	}
}

// changeDuringStall runs change on r, often while the leader's disk is stalled. Clients keep sending
// requests for the old epoch, which the leader accepts until it applies the change. The leader may
// lose power with the change only partly synced.
func (z *randomScript) changeDuringStall(r *metapb.Region, change func()) {
	m, _ := z.leads(r.GetId(), "")
	if z.oneIn(2) {
		change()
		return
	}
	z.exec("stall s%d", m.id)
	z.sendOperation(m, r)
	change()
	z.sendOperation(m, r)
	z.sendOperation(m, r)
	for range z.rng.IntN(4) {
		z.exec("sync-once s%d", m.id)
	}
	if z.oneIn(4) {
		z.togglePower(m)
		z.togglePower(m)
	}
	z.exec("sync s%d", m.id)
}

// merge merges r into a neighbor, often while a store's disk is stalled. That store may then lose
// power.
func (z *randomScript) merge(r *metapb.Region, led []*metapb.Region) {
	m := z.store()
	for _, into := range led {
		if !adjacent(r, into) || z.oneIn(2) {
			continue
		}
		if lead, _ := z.leads(r.GetId(), ""); lead != nil && z.oneIn(2) {
			m = lead
		}
		if z.oneIn(2) {
			z.exec("stall s%d", m.id)
		}
		if z.oneIn(2) {
			z.exec("hold MergeQuery")
		}
		z.put(m, r)
		z.exec("merge region=%d into=%d", r.GetId(), into.GetId())
		if z.oneIn(2) {
			z.sendOperation(m, into)
		}
		if z.oneIn(2) && !m.down {
			z.togglePower(m)
			z.exec("tick n=%d", 1+z.rng.IntN(40))
			z.exec("deliver-late")
			z.togglePower(m)
		}
		return
	}
}

// move adds or removes a peer of r, transfers leadership, or changes voters.
func (z *randomScript) move(r *metapb.Region) {
	m := z.store()
	if z.oneIn(2) && z.removeLostPeer(r) {
		return
	}
	on := region.FindPeer(r, uint64(m.id))
	switch {
	case region.Joint(r) && z.oneIn(2):
		z.exec("change region=%d", r.GetId())
	case on == nil && z.oneIn(3):
		z.exec("change region=%d add-learner=s%d", r.GetId(), m.id)
	case on == nil || !region.IsVoter(on):
		z.exec("change region=%d add=s%d", r.GetId(), m.id)
	case z.oneIn(3):
		z.exec("transfer region=%d to=s%d", r.GetId(), m.id)
	case z.oneIn(3) && region.Voters(r) >= z.minVoters:
		z.swap(r, m)
	case z.oneIn(3) && region.Voters(r) >= z.minVoters:
		z.replace(r, m)
	case region.Voters(r) > z.minVoters:
		z.exec("change region=%d remove=s%d", r.GetId(), m.id)
	}
}

// swap demotes a voter of r and promotes a learner in one joint change.
func (z *randomScript) swap(r *metapb.Region, from *machine) {
	for _, p := range r.GetPeers() {
		if !region.IsVoter(p) {
			z.exec("change region=%d add=s%d add-learner=s%d%s", r.GetId(), p.GetStoreId(), from.id, []string{"", " explicit"}[z.rng.IntN(2)])
			return
		}
	}
}

// replace replaces a voter of r with a new, empty peer in one change.
func (z *randomScript) replace(r *metapb.Region, from *machine) {
	if to := z.store(); region.FindPeer(r, uint64(to.id)) == nil {
		z.exec("change region=%d add=s%d remove=s%d%s", r.GetId(), to.id, from.id, []string{"", " explicit"}[z.rng.IntN(2)])
	}
}

// corruptValue corrupts a value in one replica of r and runs a consistency check before any client can
// read it.
func (z *randomScript) corruptValue(r *metapb.Region) {
	z.exec("discard")
	z.exec("heal")
	z.exec("sync")
	z.exec("tick n=20") // a majority must be up to date to identify the bad replica
	_, v := z.leads(r.GetId(), "")
	down := z.anyDown()
	if z.corruptStore != nil && z.found && !z.blockCorrupted && !down && len(z.corruptStore.node.Quarantined()) == 0 {
		z.corruptStore.spoiled, z.corruptStore, z.found = false, nil, false
	}
	m := cmp.Or(z.corruptStore, z.store())
	if down || v == nil || v.Merging || region.FindPeer(v.Region, uint64(m.id)) == nil || region.Voters(v.Region) < 3 {
		return // a frozen region cannot be checked
	}
	r, z.corruptStore = v.Region, m
	z.exec("spoil s%d %s0 %s", m.id, r.GetStartKey(), spoiled) // all region boundaries are letters
	z.exec("check region=%d", r.GetId())
	z.exec("tick n=3")
	z.found = len(m.node.Quarantined()) > 0
}

// anyDown reports whether any store is down.
func (z *randomScript) anyDown() bool {
	return slices.ContainsFunc(z.machines, func(m *machine) bool { return m.down })
}

// canLose reports whether every region can tolerate the permanent loss of m.
func (z *randomScript) canLose(m *machine) bool {
	if z.anyDown() {
		return false
	}
	z.exec("discard")
	z.exec("heal")
	z.exec("sync")
	if z.exec("tick n=30"); z.notQuiescent() != "" {
		return false
	}
	for _, r := range z.led() {
		_, lead := z.leads(r.GetId(), "")
		for _, p := range r.GetPeers() {
			if z.view(z.machine(world.NodeID(p.GetStoreId())), r.GetId()).Applied != lead.Applied {
				return false
			}
		}
		if region.Joint(r) || region.Voters(r) < 3 && region.FindPeer(r, uint64(m.id)) != nil {
			return false
		}
	}
	return true
}

// corruptBlock corrupts a block of user data on a store's disk.
func (z *randomScript) corruptBlock(m *machine) {
	if z.blockCorrupted || z.corruptStore != nil && z.corruptStore != m || !z.canLose(m) {
		return
	}
	z.corruptStore, z.blockCorrupted = m, true
	z.exec("crash s%d keep=all", m.id)
	z.exec("rot s%d from=a", m.id)
	z.exec("restart s%d", m.id)
}

// wipe permanently removes a store and its disk, and adds a new store.
func (z *randomScript) wipe(m *machine) {
	if len(z.machines) == 3 && z.oneIn(2) || !z.canLose(m) {
		return
	}
	z.exec("wipe s%d", m.id)
	z.stores++
	z.exec("add-store s%d", z.stores)
	z.exec("tick n=15") // let the other stores detect the failure
}

// removeLostPeer removes a peer of r that was on a removed store, if there is one, as PD would.
func (z *randomScript) removeLostPeer(r *metapb.Region) bool {
	for _, p := range r.GetPeers() {
		if z.machine(world.NodeID(p.GetStoreId())) == nil {
			z.exec("change region=%d remove=s%d", r.GetId(), p.GetStoreId())
			return true
		}
	}
	return false
}

// randomFault injects or heals a network, disk or clock fault.
func (z *randomScript) randomFault() {
	m := z.store()
	switch z.rng.IntN(7) {
	case 0:
		z.exec("cut s%d s%d", m.id, z.store().id)
	case 1:
		z.exec("heal")
	case 2:
		z.exec("stall s%d", m.id)
	case 3:
		if !m.down {
			z.exec("sync-once s%d", m.id)
		}
	case 4:
		z.exec("linger")
	case 5:
		z.exec("jump s%d", m.id)
	default:
		z.exec("sync")
	}
}

// message delays, duplicates or drops messages of a random type.
func (z *randomScript) message() {
	if z.oneIn(2) {
		z.exec("deliver-late%s", []string{"", " keep", " reverse"}[z.rng.IntN(3)])
		return
	}
	kinds := []string{
		"MsgApp", "MsgAppResp", "MsgHeartbeat", "MsgHeartbeatResp", "MsgPreVote", "MsgVote", "MsgVoteResp", "MsgTimeoutNow",
		"Chunk", "ChunkAck", "MergeQuery", "MergeAnswer", "Tombstone",
	}
	how, kind := []string{"hold", "copy", "drop", "drop-next"}[z.rng.IntN(4)], kinds[z.rng.IntN(len(kinds))]
	if how != "copy" && strings.HasPrefix(kind, "MsgVote") {
		how = "drop-next" // a peer whose votes are always lost would keep starting elections
	}
	z.exec("%s %s to=s%d", how, kind, z.store().id)
}

// togglePower restarts m if it is down, or crashes it if all stores are up.
func (z *randomScript) togglePower(m *machine) {
	down := 0
	for _, o := range z.machines {
		if o.down {
			down++
		}
	}
	switch {
	case m.down:
		z.exec("restart s%d", m.id)
	case down == 0:
		z.exec("crash s%d keep=%d", m.id, z.rng.IntN(6))
	}
}

// end heals all faults and waits until the cluster is quiescent.
func (z *randomScript) end() {
	z.exec("discard")
	z.exec("heal")
	z.exec("sync")
	for _, m := range z.machines {
		if m.down {
			z.exec("restart s%d", m.id)
		}
	}
	why := "not checked yet"
	for round := range 25 {
		if z.exec("tick n=100"); z.t.Failed() {
			return
		}
		if why = z.notQuiescent(); why == "" && (round > 0 || !z.corrupts) {
			// check for corrupt blocks at least once
			return
		}
		for _, r := range z.led() {
			switch { // act as PD would
			case region.Joint(r):
				z.exec("change region=%d", r.GetId())
			case !z.removeLostPeer(r) && z.corrupts:
				z.exec("check region=%d", r.GetId())
			}
		}
	}
	z.t.Error("cluster did not quiesce: " + why + "\n" + z.do("regions"))
}

// verify writes to every region, scans every replica, and checks the client history.
func (z *randomScript) verify() {
	for _, r := range z.led() {
		m, _ := z.leads(r.GetId(), "")
		z.put(m, r)
		for _, p := range r.GetPeers() {
			z.exec("scan s%d %s %s from=any", p.GetStoreId(), dash(r.GetStartKey()), dash(r.GetEndKey()))
		}
	}
	z.exec("tick n=100")
	for _, c := range z.calls {
		z.t.Errorf("%s: no response", c.label)
	}
	z.clients.check(z.t, z.inv)
}

// notQuiescent returns the reason that the cluster is not quiescent, or "".
func (z *randomScript) notQuiescent() string {
	want := map[string]uint64{}
	for key, first := "", true; first || key != ""; first = false {
		r := z.pd.regionOf([]byte(key))
		if r == nil {
			return "PD has no region for key " + key
		}
		for _, p := range r.GetPeers() {
			want[fmt.Sprintf("s%d r%d", p.GetStoreId(), r.GetId())] = p.GetId()
		}
		key = string(r.GetEndKey())
	}
	for _, m := range z.machines {
		for _, v := range m.node.Peers() {
			on := fmt.Sprintf("s%d r%d", m.id, v.Region.GetId())
			if want[on] != v.Peer || !v.Initialized || v.Merging {
				return fmt.Sprintf("s%d has peer %d of %s, frozen: %t", m.id, v.Peer, region.Format(v.Region), v.Merging)
			}
			delete(want, on)
		}
	}
	if len(want) > 0 {
		return fmt.Sprintf("missing peers: %v", want)
	}
	return ""
}
