package steps

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
)

// anyTarget has the capabilities that the absences need, without implementations.
type anyTarget struct {
	target.Target
	target.Links
	target.Latencies
	target.Pauses
	target.Disks
	target.Internals
	target.RegionMap
	target.JointMembers
	target.PDLeaders
}

func (anyTarget) Nodes() []target.Node { return []target.Node{{ID: 1}, {ID: 100, Role: target.RolePD}} }

// toursCells returns the cells of the simulated store at some positions of its tour.
func toursCells(from, count uint64) (cells []Cell) {
	whole := tour{Injector: nemesis.NewInjector(anyTarget{}, nil /* table */, nemesis.Step{}), states: changeStates, absences: absences}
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
		visited := xslices.SortedSet(xslices.Map(toursCells(from, length), Cell.String))
		require.Equal(t, xslices.SortedSet(xslices.Map(Cells(), Cell.String)), visited, from)
	}
}

func TestShortTourHasEachAbsenceInEachState(t *testing.T) {
	t.Parallel()
	length := len(changeStates) * len(absences) * 2
	for from := range uint64(50) {
		withoutRoles := xslices.Map(toursCells(from*simulatedRounds, uint64(length)), func(c Cell) string {
			return fmt.Sprint(c.State, c.Absence, c.Long)
		})
		require.Len(t, xslices.SortedSet(withoutRoles), length)
	}
}
