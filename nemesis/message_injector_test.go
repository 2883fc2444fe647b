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

// typedNetwork is a target whose packets hold one message, of the type that their payload spells.
type typedNetwork struct {
	target.Target
	target.Internals
	target.Simulator
}

func (typedNetwork) Nodes() []target.Node { return []target.Node{{ID: 1}, {ID: 2}} }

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
