package nemesis

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestTextOfMessageFaults(t *testing.T) {
	t.Parallel()
	const text = "start +0.000s for 2.000s net unreliable loss(31.25) duplicate(0) reorder(1) late(0.001s)\n" +
		"start +0.100s net lose bootstrap-request store(1)->pd(1)\n" +
		"+0.000s for 3.000s net unreliable loss(0.1) duplicate(4.5) reorder(20) late(2.000s)\n" +
		"+1.234s net lose MsgVote store(1)->store(2)\n" +
		"+1.300s net duplicate region_heartbeat-response pd(2)->store(3) after(2.500s)\n" +
		"+1.400s net reorder reply store(1)->node(2001)\n" +
		"+1.500s net delay put-request client(0)->store(1) by(0.020s)\n"
	plan, err := ParsePlan(text)
	require.NoError(t, err)
	require.Equal(t, text, plan.String())
	require.Equal(t, 2500*time.Millisecond, plan.LateMessageMax())
	require.Empty(t, plan.Without([]string{"net"}).Entries())
	_, description := Describe(newFakeWithPD(), plan.Schedule[1].Fault)
	require.Equal(t, "drops the next MsgVote from s1 to s2", description)

	for text, want := range map[string]string{
		"+0s for 1s net lose MsgVote store(1)->store(2)":                            "takes no duration",
		"start +0s for 1s kill all":                                                 "can disturb the start",
		"then race\n+0s net lose MsgVote store(1)->store(2)":                        "a step cannot have this fault",
		"+0s when any within 1s: net lose MsgVote store(1)->store(2)":               "cannot be nested",
		"+0s for 1s net unreliable loss(6) duplicate(0) reorder(0) late(0s)":        "at most 5%",
		"start +0s for 3s net unreliable loss(6) duplicate(0) reorder(0) late(0s)":  "at most 5%",
		"+0s for 1s net unreliable loss(0) duplicate(100.5) reorder(0) late(0.01s)": "want a percentage",
	} {
		_, err := ParsePlan(text)
		require.ErrorContains(t, err, want, text)
	}
}

// typedNetwork is a target whose packets hold one message, of the type that their payload spells.
type typedNetwork struct {
	target.Target
	target.Internals
	target.Simulator
}

func (typedNetwork) Nodes() []target.Node             { return []target.Node{{ID: 1}, {ID: 2}} }
func (typedNetwork) SetInterceptor(world.Interceptor) {}

func (typedNetwork) MessageTypesOf(p world.Packet) []string { return []string{string(p.Payload)} }

// injectorTest sends packets through a MessageInjector.
type injectorTest struct {
	*MessageInjector
	rng *rand.Rand
	end world.Time
}

func newInjectorTest(t *testing.T, text string) *injectorTest {
	plan, err := ParsePlan(text)
	require.NoError(t, err)
	it := &injectorTest{rng: rand.New(rand.NewPCG(1, 2))}
	it.MessageInjector = NewMessageInjector(typedNetwork{}, plan, new(Clock), func() world.Time { return it.end })
	return it
}

func atMillis(n int) world.Time { return world.Time(time.Duration(n) * time.Millisecond) }

// send returns the fate of a message from store 1.
func (it *injectorTest) send(millis int, to world.NodeID, name string) world.Fate {
	return it.Intercept(world.Packet{
		At: atMillis(millis), From: 1, To: to, Kind: world.PacketMessage, Payload: []byte(name), Rand: it.rng,
	})
}

func TestSingleMessages(t *testing.T) {
	t.Parallel()
	it := newInjectorTest(t, `
		start +0.01s net lose hello store(1)->store(2)
		start +0.01s net lose vote store(1)->store(2)
		+0.1s net duplicate vote store(1)->store(2) after(1s)
		+0.1s net lose vote store(1)->store(2)
		+0.1s net lose vote store(1)->store(2)
		+0.2s net delay message store(1)->store(2) by(2s)
		+0.3s net lose late store(1)->store(2)`)
	lost := world.Fate{Lost: true}
	require.Zero(t, it.send(5, 2, "hello"))
	require.Equal(t, lost, it.send(10, 2, "hello"))

	it.clock.begin(atMillis(1000))
	require.Zero(t, it.send(1099, 2, "vote"), "the start is over, and the next fault is not due")
	require.Zero(t, it.send(1100, 2, "hello"), "another type")
	require.Zero(t, it.send(1100, 3, "vote"), "another link")
	require.Equal(t, lost, it.send(1101, 2, "vote"))
	require.Equal(t, lost, it.send(1102, 2, "vote"))
	require.Equal(t, world.Fate{Duplicated: true, CopyDelay: time.Second}, it.send(1103, 2, "vote"))

	it.clock.stop(atMillis(1150), clockPoll)
	it.clock.start(atMillis(1650))
	require.Zero(t, it.send(1699, 2, "vote"), "an await postpones the entry")
	require.Equal(t, world.Fate{Reordered: true, Delay: 2 * time.Second}, it.send(1700, 2, "vote"))

	it.end = atMillis(2000)
	require.Zero(t, it.send(2001, 2, "late"))
	var tookEffect []bool
	for _, r := range it.Records(atMillis(3000)) {
		tookEffect = append(tookEffect, r.TookEffect)
		require.Equal(t, r.TookEffect, r.Skipped == "")
	}
	require.Equal(t, []bool{true, false, true, true, true, true, false}, tookEffect)
}

// TestAffectedMessagesRepeatTheirFates checks that the listed entries can replace an unreliable network.
func TestAffectedMessagesRepeatTheirFates(t *testing.T) {
	t.Parallel()
	fatesOf := func(it *injectorTest) (fates []world.Fate) {
		it.clock.begin(0)
		for i := range 1000 {
			fates = append(fates, it.send(i, world.NodeID(2+i%2), []string{"a", "a", "b"}[i%3]))
		}
		return fates
	}
	random := newInjectorTest(t, "+0.1s for 0.8s net unreliable loss(5) duplicate(20) reorder(20) late(1s)")
	random.ListAffected()
	want := fatesOf(random)
	require.Contains(t, want, world.Fate{Lost: true})
	require.Equal(t, make([]world.Fate, 200), slices.Concat(want[:100], want[900:]))

	text := ""
	for _, m := range random.Affected() {
		text += m.Line + "\n"
	}
	require.Equal(t, want, fatesOf(newInjectorTest(t, text)))
}

func TestGeneratedNetworks(t *testing.T) {
	t.Parallel()
	const seeds = 600
	poor, lossyStarts := 0, 0
	for seed := range uint64(seeds) {
		opts := Options{LossyStart: true}
		require.Zero(t, Plan{}.WithUnreliableNetwork(seed, Selection{splits.Name}, time.Second, opts))
		plan := Plan{}.WithUnreliableNetwork(seed, All(), time.Second, opts)
		parsed, err := ParsePlan(plan.String())
		require.NoError(t, err)
		require.Equal(t, plan, parsed)
		require.Equal(t, time.Second, plan.Schedule[0].For)
		if plan.Schedule[0].Fault != usualNetwork {
			poor++
		}
		if plan.Start[0].Fault != plan.Schedule[0].Fault {
			lossyStarts++
		}
	}
	require.InDelta(t, seeds/poorNetworkOdds, poor, seeds/10)
	require.InDelta(t, seeds/lossyStartOdds, lossyStarts, seeds/8)
}
