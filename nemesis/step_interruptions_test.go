package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// toursCells returns the cells of the simulated store at some positions of its tour.
func toursCells(t *testing.T, from, count uint64) (cells []Cell) {
	b := newStepBed(t, Step{})
	whole := tour{Injector: b.in, states: changeStates, absences: absences}
	for position := from; position < from+count; position++ {
		cell, _, _ := whole.at(position)
		cells = append(cells, cell)
	}
	return cells
}

func TestTourCompletesTheTable(t *testing.T) {
	t.Parallel()
	length := uint64(len(changeStates) * len(Roles) * len(absences) * 2)
	for _, from := range []uint64{0, 7, 123_456} {
		visited := xslices.SortedSet(xslices.Map(toursCells(t, from, length), Cell.String))
		require.Equal(t, xslices.SortedSet(xslices.Map(Cells(), Cell.String)), visited, from)
	}
}

func TestShortTourHasEachAbsenceInEachState(t *testing.T) {
	t.Parallel()
	length := len(changeStates) * len(absences) * 2
	for from := range uint64(50) {
		withoutRoles := xslices.Map(toursCells(t, from*simulatedRounds, uint64(length)), func(c Cell) string {
			return fmt.Sprint(c.State, c.Absence, c.Long)
		})
		require.Len(t, xslices.SortedSet(withoutRoles), length)
	}
}

func TestCellCountsOnlyIfItsStateIsMet(t *testing.T) {
	t.Parallel()
	const cell = "transfer begun/leader/killed/brief"
	for _, isReported := range []bool{false, true} {
		only := []int{provokeAction, absenceAction}
		b := newStepBed(t, Step{Nemesis: []string{"kill/store", "transfer-leader/store"}, Only: only})
		b.in.Go(func(p world.Proc) {
			p.Sleep(time.Microsecond)
			for _, r := range b.regions {
				// Only a proposal is the state in question.
				b.notify(target.Change{Kind: world.LeaderTransfer, Proposed: isReported, Region: r.ID})
			}
		})
		var met map[string]int
		b.perform(t, func(p world.Proc) { met, _ = RunInterruptions(p, b.in, 0 /* longAbsence */) })
		require.Equal(t, map[string]int{cell: map[bool]int{true: 1}[isReported]}, met)
		require.True(t, slices.ContainsFunc(b.calls, func(call string) bool { return strings.HasPrefix(call, "crash") }))
		require.Empty(t, b.down)
	}
}

func TestPlansWithPairsStillRun(t *testing.T) {
	t.Parallel()
	plan, err := ParsePlan("then pairs seed(7)")
	require.NoError(t, err)
	require.Equal(t, "then interruptions seed(7)\n", plan.String())
}
