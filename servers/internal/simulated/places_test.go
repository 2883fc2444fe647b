package simulated

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/simproc"
	"ordeal/world"
)

// firstVisit returns the first visit of a place by a main loop, whose stack is given with spaces.
func firstVisit(point world.Point, stack string) visit {
	const now = 10 * time.Second
	v := simproc.Visit{At: now, Age: now, Idle: now, Point: point, Stack: strings.Fields(stack)}
	return visit{Visit: v, node: 1, uptime: now}
}

// catch returns the index of the visit that a hold catches, or -1, and the place.
func catch(hold target.GoroutineHold, visits []visit) (int, target.Place) {
	f := newPlaceFinder(hold, time.Second, concurrentPackages{})
	i := slices.IndexFunc(visits, func(v visit) bool {
		isFound, _ := f.consider(v)
		return isFound
	})
	return i, f.Place
}

func TestRarePlacesAreChosenEvenlyAndFoundByName(t *testing.T) {
	t.Parallel()
	visits := []visit{
		0: firstVisit(world.AtLock, "raft.open raft.run"),
		1: firstVisit(world.AtLock, "raft.vote raft.run"),
		2: firstVisit(world.AtLock, "raft.vote raft.run"),
		3: firstVisit(world.AtLock, "logger.Print raft.vote raft.run"),
		4: firstVisit(world.AtSync, "db.sync db.Commit raft.vote raft.run"),
		5: firstVisit(world.AtLock, "raft.vote raft.run"),
		6: firstVisit(world.AtAllocation, "raft.lead raft.run"),
		7: firstVisit(world.AtAllocation, "raft.lead raft.run"),
	}
	visits[0].uptime = startTime / 2
	visits[1].Earlier = 1000
	for synced, wanted := range map[bool][]int{false: {2, 4, 5, 6}, true: {4, 5, 6}} {
		counts := map[int]int{}
		for pick := range uint64(target.HoldPicks) {
			i, place := catch(target.GoroutineHold{Code: target.RareCode, Pick: pick, Synced: synced}, visits)
			if i >= 0 {
				counts[i]++
				again, _ := catch(target.GoroutineHold{Code: target.RareCode, Place: place}, visits)
				require.Equal(t, i, again)
			}
		}
		require.Len(t, counts, len(wanted))
		for _, i := range wanted {
			require.InDelta(t, mainLoopWeight*evenPicks/evenWeight, counts[i], 1)
		}
	}
}

func TestBusyLoopsAreChosenEvenly(t *testing.T) {
	t.Parallel()
	var visits []visit
	const short, long, handler = 0, 1, 2
	for round := range time.Duration(2) {
		for goroutine, places := range []int{short: 1, long: 9, handler: 3} {
			for i := range places {
				v := firstVisit(world.AtLock, fmt.Sprintf("raft.step%d raft.loop%d", i, goroutine))
				v.At += round * time.Second
				v.Earlier, v.Goroutine, v.IsCallback = 1000, uint64(goroutine), goroutine == handler
				visits = append(visits, v)
			}
		}
	}
	goroutines, places := map[uint64]int{}, map[target.Place]bool{}
	for pick := range uint64(target.HoldPicks) {
		i, place := catch(target.GoroutineHold{Code: target.BusyCode, Pick: pick}, visits)
		goroutines[visits[i].Goroutine]++
		places[place] = true
	}
	require.Equal(t, map[uint64]int{short: target.HoldPicks / 2, long: target.HoldPicks / 2}, goroutines)
	require.Len(t, places, 10)
}
