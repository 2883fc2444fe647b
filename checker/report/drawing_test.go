package report

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/internal/figure"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// figureOf returns the content of the picture of a failure.
func figureOf(d Data) *figure.Figure {
	steps, _ := listSteps(&d)
	return &illustrate(&d, steps).figure
}

// wrongCard returns the card that is marked as wrong, and its text.
func wrongCard(f *figure.Figure) (figure.Card, string) {
	card := xslices.Find(f.Evidence, func(c figure.Card) bool { return c.Class == classWrong })
	return card, xslices.Join(card.Paragraphs, "\n", func(p figure.Paragraph) string { return p.Text })
}

// readFromDeposedLeader returns a run in which s1 is cut off, and misses a number of writes on s2.
func readFromDeposedLeader(writes int) Data {
	v := checker.Violation{Check: "stale read", Key: "k", Wrong: writes + 1, Legal: []string{`"<b>"`}}
	for i := range writes + 1 {
		at := world.Time(3e9 + i*1e6)
		o := checker.Op{ID: i + 1, Client: 1, Key: "k", Invoke: at, Return: at + 1e5, Outcome: checker.Ok}
		if o.ID == v.Wrong {
			o.Kind, o.Store = checker.Get, 1
		} else {
			o.Kind, o.Store, o.Value = checker.Put, 2, "<b>"
		}
		v.Ops = append(v.Ops, o)
	}
	partition := world.FaultRecord{Kind: "partition", Fault: "partition", AtS: 2, HealS: 5, TookEffect: true}
	for i, peers := range [][]world.NodeID{{2, 3}, {1}, {1}} {
		node := world.NodeID(i + 1)
		partition.Nodes = append(partition.Nodes, node)
		partition.Impairments = append(partition.Impairments,
			world.Impairment{Kind: world.LinksCut, Node: node, Peers: peers, FromS: 2, ToS: 5})
	}
	return Data{
		Verdict:    checker.FAIL,
		Violations: []checker.Violation{v},
		Faults:     []world.FaultRecord{partition},
		RegionHistory: RegionHistory{
			Roles: []Role{
				{Region: 1, Node: 1, Kind: Leading, From: 1e9, To: Open, Term: 1},
				{Region: 1, Node: 2, Kind: Leading, From: 2.5e9, To: Open, Term: 2},
			},
		},
	}
}

func TestPictureShowsTheWrongRequestOnItsNode(t *testing.T) {
	t.Parallel()
	for _, writes := range []int{1, 500} {
		f := figureOf(readFromDeposedLeader(writes))
		card, text := wrongCard(f)
		require.Contains(t, text, "get k\n→ absent")
		require.Contains(t, text, `Should be: "<b>"`)
		require.NotContains(t, f.SVG(), "<b>")

		require.Len(t, card.Lanes, 1)
		lane := f.Lanes[card.Lanes[0]]
		label := func(s figure.Span) string { return s.Labels[0] }
		require.Equal(t, "node s1", lane.Name)
		require.Equal(t, []string{"leader, term 1", "deposed leader, term 1"}, xslices.Map(lane.Roles, label))
		require.Equal(t, []string{"cut off from s2, s3"}, xslices.Map(lane.Faults, label))
		require.Equal(t, card.Lanes, f.Causes[0].Lanes, "the partition belongs to the isolated node")
		require.Equal(t, "Network partition", f.Causes[0].Paragraphs[0].Text)
	}
}

func TestPictureAdmitsOmittedOperations(t *testing.T) {
	t.Parallel()
	require.NotContains(t, render(t, readFromDeposedLeader(1)), "The counterexample has")
	require.Contains(t, render(t, readFromDeposedLeader(citedStepsMax+1)), "The counterexample has 2 more operations.")
}

func TestPictureShowsTheLengthOfAnOutage(t *testing.T) {
	t.Parallel()
	v := checker.Violation{Check: "outage", Message: "no put succeeded", Since: 2e9, At: 9e9}
	v.SetEvents(checker.Event{At: v.Since, Text: "the outage begins"})
	f := figureOf(Data{Violations: []checker.Violation{v}})
	require.Len(t, f.Evidence, 1)
	card, _ := wrongCard(f)
	require.Equal(t, []world.Time{2e9, 9e9}, []world.Time{card.From, card.To})
}

func TestPictureInventsNoTime(t *testing.T) {
	t.Parallel()
	f := figureOf(Data{Violations: []checker.Violation{{Check: "panic", Message: "index out of range"}}})
	card, text := wrongCard(f)
	require.Contains(t, text, "Panic")
	require.Empty(t, f.FormatTime(card.From))
}

func TestPictureShowsWhereAndHowLongAGoroutineIsHeld(t *testing.T) {
	t.Parallel()
	d := readFromDeposedLeader(1)
	hold := &d.Faults[0]
	hold.Kind, hold.Nodes = "pause", []world.NodeID{1}
	hold.Description = "replication.(*replicatedStateMachine).prepareTheStateOfANewLeader"
	hold.Impairments = []world.Impairment{{Kind: world.NodeDisturbed, Node: 1, FromS: 2, ToS: 5}}
	f := figureOf(d)
	strips := f.Lanes[f.Causes[0].Lanes[0]].Faults
	require.Len(t, strips, 1)
	require.Equal(t, hold.To(), strips[0].To)
	require.Contains(t, f.SVG(), ">prepareTheStateOfANewLeader<")
}

func TestEventWithoutTimePrecedesTheFailure(t *testing.T) {
	t.Parallel()
	d := readFromDeposedLeader(1) // its partition outlasts the failure
	d.Violations[0] = checker.Violation{Check: "lease", Message: "too late", At: 3e9, Events: []checker.Event{{Text: "a vote"}}}
	f := figureOf(d)
	require.Equal(t, []string{stepEvent, classWrong}, xslices.Map(f.Evidence, func(c figure.Card) string { return c.Class }))
	require.Less(t, f.Evidence[0].From, f.Evidence[1].From)
}

// randomFigure returns a figure with up to stepsMax cards, many of which are simultaneous.
func randomFigure(r *rand.Rand) *figure.Figure {
	words := []string{"the", "leader", "of region 1007", "WAL", `"c3-17"`, "→", "区域", strings.Repeat("k0/", 20)}
	text := func(wordsMax int) string {
		pick := func(int) string { return words[r.IntN(len(words))] }
		return xslices.Join(make([]int, 1+r.IntN(wordsMax)), " ", pick)
	}
	upTo := func(n int) world.Time { return world.Time(r.IntN(n + 1)) }
	f := &figure.Figure{FormatTime: checker.Clock, Lanes: make([]figure.Lane, 1+r.IntN(nodeLanesMax))}
	for i := range f.Lanes {
		lane := &f.Lanes[i]
		lane.Name = text(2)
		for from := upTo(3); from < 30; from = lane.Roles[len(lane.Roles)-1].To {
			lane.Roles = append(lane.Roles, figure.Span{From: from, To: from + 1 + upTo(9), Labels: []string{text(3)}})
			lane.Faults = append(lane.Faults, figure.Span{From: from, To: from + upTo(9), Labels: []string{"down"}})
		}
	}
	var now world.Time
	for i := range 1 + r.IntN(stepsMax) {
		now += upTo(2)
		c := figure.Card{Number: i + 1, From: now, To: now, Lanes: []int{r.IntN(len(f.Lanes))}}
		write(&c, figure.Bold, "", text(3))
		write(&c, figure.Code, "", text(5))
		write(&c, figure.Plain, "", text(20))
		if r.IntN(2) == 0 {
			f.Causes = append(f.Causes, c)
			continue
		}
		c.To += upTo(4)
		c.Open = r.IntN(5) == 0
		f.Evidence = append(f.Evidence, c)
	}
	if n := len(f.Evidence); n > 1 && r.IntN(3) == 0 {
		for i := range n {
			from := figure.Endpoint{Card: i, Paragraph: r.IntN(3)}
			to := figure.Endpoint{Card: (i + 1) % n, Paragraph: r.IntN(3)}
			f.Arrows = append(f.Arrows, figure.Arrow{From: from, To: to, Label: "did not see"})
		}
	}
	return f
}

func TestRandomPicturesShowEveryCard(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](40, 400) {
		f := randomFigure(rand.New(rand.NewPCG(seed, 0)))
		require.Equal(t, len(f.Evidence)+len(f.Causes), strings.Count(f.SVG(), `class="frame"`))
	}
}
