package catalog_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/steps"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// stepSeeds is the number of seeds with which each step is tested.
const stepSeeds = 20

// portableSteps holds the functions that perform steps, by the steps' names.
var portableSteps = map[string]func(world.Proc, *nemesis.Injector) (unfit string){
	"contention": func(p world.Proc, in *nemesis.Injector) string { return steps.RunContention(p, in, nil) },
	"interruptions": func(p world.Proc, in *nemesis.Injector) string {
		_, unfit := steps.RunInterruptions(p, in, steps.Interruptions{})
		return unfit
	},
	"paired-interruptions": func(p world.Proc, in *nemesis.Injector) string {
		_, unfit := steps.RunInterruptions(p, in, steps.Interruptions{Paired: true})
		return unfit
	},
}

// performStep performs one of the portableSteps on a new bed, and heals its faults.
func performStep(t *testing.T, step nemesis.Step) *stepBed {
	b := newStepBed(t, step)
	unfit := ""
	b.perform(t, func(p world.Proc) {
		unfit = portableSteps[step.Name](p, b.in)
		b.in.HealAll(p)
	})
	require.Empty(t, unfit)
	return b
}

// actions returns the numbers of the actions that have left a record, in ascending order.
func (b *stepBed) actions() []int {
	numbers := slices.Concat(b.noted, xslices.Map(b.records(), func(r world.FaultRecord) int { return r.Action }))
	slices.Sort(numbers)
	return append([]int{}, slices.DeleteFunc(slices.Compact(numbers), func(n int) bool { return n == 0 })...)
}

func TestStepsChangeRegionsAndLeaveNothingBehind(t *testing.T) {
	t.Parallel()
	for name := range portableSteps {
		tookEffect := map[string]bool{}
		for seed := range uint64(stepSeeds) {
			b := performStep(t, nemesis.Step{Name: name, Seed: seed})
			for _, r := range b.records() {
				require.False(t, r.Active, "%s: %v", name, r)
				tookEffect[r.Variant] = tookEffect[r.Variant] || r.TookEffect
			}
			require.Zero(t, len(b.down)+len(b.cuts)+len(b.held)+len(b.drops), name)
			require.NotEmpty(t, b.visits, name)
			require.Zero(t, b.visiting, name)
			require.Nil(t, b.notify, name)
		}
		for _, family := range []string{"transfer-leader/store", "conf-change/simple", "merge", "net/delay", "kill/store"} {
			require.True(t, tookEffect[family], "%s: %s", name, family)
		}
	}
}

func TestStepsKeepToTheirFamilies(t *testing.T) {
	t.Parallel()
	families := []string{"split/single", "partition/store"}
	for name := range portableSteps {
		seen := map[string]bool{}
		for seed := range uint64(stepSeeds) {
			for _, r := range performStep(t, nemesis.Step{Name: name, Seed: seed, Nemesis: families}).records() {
				seen[r.Variant] = true
			}
		}
		require.Equal(t, map[string]bool{"split/single": true, "partition/store": true}, seen, name)
	}
}

// TestStepsRecordAllTheirActions checks what shrinking relies on: a step that is limited to its recorded
// actions does the same, and one that is limited further does no others.
func TestStepsRecordAllTheirActions(t *testing.T) {
	t.Parallel()
	for name := range portableSteps {
		for seed := range uint64(stepSeeds) {
			step := nemesis.Step{Name: name, Seed: seed}
			whole := performStep(t, step)
			step.Only = whole.actions()
			listed := performStep(t, step)
			require.Equal(t, whole.calls, listed.calls, "%v", step)
			require.Equal(t, whole.w.Now(), listed.w.Now(), "%v", step)

			step.Only = step.Only[len(step.Only)/2:]
			require.Subset(t, step.Only, performStep(t, step).actions(), "%v", step)
		}
	}
}

func TestStepsNeedRegions(t *testing.T) {
	t.Parallel()
	for name, run := range portableSteps {
		b := newStepBed(t, nemesis.Step{})
		b.regions = nil
		require.NotEmpty(t, run(b.p, b.in), name)
	}
}

// listeningContender records the preferred regions of its requests, and needs two attempts to finish.
type listeningContender struct {
	preferred [][]uint64
	finishes  int
}

func (c *listeningContender) Request(_ *steps.Administrator, preferred ...uint64) {
	if len(preferred) > 0 {
		c.preferred = append(c.preferred, preferred)
	}
}

func (c *listeningContender) Finish(world.Proc) bool {
	c.finishes++
	return c.finishes >= 2
}

func TestContentionReactsToEvents(t *testing.T) {
	t.Parallel()
	b := newStepBed(t, nemesis.Step{Nemesis: []string{}})
	const reactionsMax = 100
	contender := &listeningContender{}
	b.in.Go(func(p world.Proc) {
		for range 10 * reactionsMax {
			p.Sleep(time.Microsecond)
			b.notify(target.Change{Kind: world.RegionSplit, Region: 1001}) // it has not taken effect
			b.notify(target.Change{Kind: world.RegionMerge, Done: true, Region: 1002, Other: 1003})
		}
	})
	b.perform(t, func(p world.Proc) {
		steps.RunContention(p, b.in, func(*rand.Rand, []byte, []byte) steps.Contender { return contender })
	})
	require.Equal(t, slices.Repeat([][]uint64{{1002, 1003}}, reactionsMax), contender.preferred)
	require.Equal(t, 2, contender.finishes)
	require.Equal(t, world.KeyRange{Start: "a", End: "d"}, b.visits[0].Keys)
}

func TestCellCountsOnlyIfItsStateIsMet(t *testing.T) {
	t.Parallel()
	const cell = "transfer begun/leader/killed/brief"
	for _, isReported := range []bool{false, true} {
		only := []int{2, 3} // the provocation and the absence
		b := newStepBed(t, nemesis.Step{Nemesis: []string{"kill/store", "transfer-leader/store"}, Only: only})
		b.in.Go(func(p world.Proc) {
			p.Sleep(time.Microsecond)
			for _, r := range b.regions {
				// Only a proposal is the state in question.
				b.notify(target.Change{Kind: world.LeaderTransfer, Proposed: isReported, Region: r.ID})
			}
		})
		var met map[string]int
		b.perform(t, func(p world.Proc) { met, _ = steps.RunInterruptions(p, b.in, steps.Interruptions{}) })
		require.Equal(t, map[string]int{cell: map[bool]int{true: 1}[isReported]}, met)
		require.True(t, slices.ContainsFunc(b.calls, func(call string) bool { return strings.HasPrefix(call, "crash") }))
		require.Empty(t, b.down)
	}
}
