package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"ordeal/internal/xslices"
	"ordeal/servers"
)

// member is a node of Redis Cluster, as one line of CLUSTER NODES describes it.
type member struct {
	// id is the node's random name.
	id string
	// addr is the address for clients.
	addr string
	// busPort is the port for other nodes.
	busPort string
	// flags holds words such as myself, master and fail.
	flags []string
	// master is the ID of a replica's master, or "-".
	master string
	// epoch decides between masters that claim the same slot: the highest wins.
	epoch uint64
	// slots lists the slots that a master owns.
	slots []servers.SlotRange
	// migrating holds the ID of the target of each slot that is leaving, and importing the ID of the
	// source of each slot that is arriving. Only the node itself reports these open slots.
	migrating, importing map[int]string
}

func (m member) is(flag string) bool { return slices.Contains(m.flags, flag) }

func (m member) owns(slot int) bool {
	return slices.ContainsFunc(m.slots, func(r servers.SlotRange) bool { return r.First <= slot && slot <= r.Last })
}

// topology is one node's view of the cluster. That node comes first.
type topology []member

// readTopology returns the view of the server at the other end of l.
func readTopology(ctx context.Context, l *link) (topology, error) {
	text, err := redis.String(l.do(ctx, "CLUSTER", "NODES"))
	if err != nil {
		return nil, err
	}
	return parseTopology(text)
}

// parseTopology parses the reply to CLUSTER NODES. Its errors wrap servers.ErrMalformedShards.
func parseTopology(text string) (t topology, err error) {
	for line := range strings.Lines(text) {
		m, err := parseMember(line)
		if err != nil {
			return nil, fmt.Errorf("%w: CLUSTER NODES has the line %q: %w", servers.ErrMalformedShards, line, err)
		}
		if m.is("myself") {
			t = slices.Insert(t, 0, m)
		} else {
			t = append(t, m)
		}
	}
	if len(t) == 0 || !t[0].is("myself") {
		return nil, fmt.Errorf("%w: CLUSTER NODES omits the node itself: %q", servers.ErrMalformedShards, text)
	}
	return t, nil
}

// Indexes of the fields in a line of CLUSTER NODES.
const (
	fieldID = iota
	fieldAddress
	fieldFlags
	fieldMaster
	_ // the time of the last ping
	_ // the time of the last pong
	fieldEpoch
	_ // the state of the link
	fieldFirstSlot
)

// parseMember parses a line such as "ID 10.0.0.1:6379@16379 myself,master - 0 0 1 connected 0-5460".
func parseMember(line string) (m member, err error) {
	fields := strings.Fields(line)
	if len(fields) < fieldFirstSlot {
		return m, fmt.Errorf("want at least %d fields", fieldFirstSlot)
	}
	m = member{
		id:        fields[fieldID],
		flags:     strings.Split(fields[fieldFlags], ","),
		master:    fields[fieldMaster],
		migrating: map[int]string{},
		importing: map[int]string{},
	}
	addresses, _, _ := strings.Cut(fields[fieldAddress], ",") // a host name may follow
	m.addr, m.busPort, _ = strings.Cut(addresses, "@")
	m.epoch, err = strconv.ParseUint(fields[fieldEpoch], 10, 64)
	if err != nil {
		return m, err
	}
	for _, field := range fields[fieldFirstSlot:] {
		if err := m.addSlots(field); err != nil {
			return m, err
		}
	}
	return m, nil
}

// addSlots parses a field of the form "7", "7-9", "[7->-TARGET]" or "[7-<-SOURCE]".
func (m *member) addSlots(field string) error {
	number, rest, isPair := strings.Cut(strings.Trim(field, "[]"), "-")
	first, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	if target, ok := strings.CutPrefix(rest, ">-"); ok {
		m.migrating[first] = target
		return nil
	}
	if source, ok := strings.CutPrefix(rest, "<-"); ok {
		m.importing[first] = source
		return nil
	}
	last := first
	if isPair {
		last, err = strconv.Atoi(rest)
	}
	m.slots = append(m.slots, servers.SlotRange{First: first, Last: last})
	return err
}

// find returns the member with an ID, or the zero value.
func (t topology) find(id string) member {
	return xslices.Find(t, func(m member) bool { return m.id == id })
}

// shards returns a shard for each master with slots. nodes holds the stores by address.
func (t topology) shards(nodes map[string]*servers.Node) (all []servers.Shard) {
	for _, m := range t {
		leader := nodes[m.addr]
		if !m.is("master") || len(m.slots) == 0 || leader == nil {
			continue
		}
		s := servers.Shard{
			ID:       shardID(m.slots, mastersOf(len(nodes))),
			Slots:    m.slots,
			Leader:   leader,
			Replicas: []*servers.Node{leader},
			Epoch:    []uint64{m.epoch},
		}
		// A deposed master may appear with a last slot, until the view has caught up.
		if slices.ContainsFunc(all, func(other servers.Shard) bool { return other.ID == s.ID }) {
			s.ID = leader.Name
		}
		for _, replica := range t {
			if replica.master == m.id && nodes[replica.addr] != nil {
				s.Replicas = append(s.Replicas, nodes[replica.addr])
			}
		}
		all = append(all, s)
	}
	return all
}

// shardID returns a name for a shard that survives failovers, which Redis 7.0 lacks. It is the number of
// the initial range in which most of the slots lie, since a run moves only a few.
func shardID(slots []servers.SlotRange, masters int) string {
	counts := make([]int, masters)
	for i := range counts {
		initial := initialSlots(i, masters)
		for _, r := range slots {
			counts[i] += max(0, min(r.Last, initial.Last)-max(r.First, initial.First)+1)
		}
	}
	return strconv.Itoa(slices.Index(counts, slices.Max(counts)) + 1)
}
