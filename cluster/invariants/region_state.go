package invariants

import (
	"strings"

	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/world"
)

var checkState = property("region states differ at one applied index", inReplicas, "system/store/snapshot.go:adoptMeta",
	"Replicas that have applied equally much agree on what their region is: range, members and merges.").symptom(checker.WrongState)

// regionState is what a region came to be, and the first store that said so.
type regionState struct {
	store world.NodeID
	state string
}

func watchRegionStates(v *Observer) { v.RegionState.On(v.compareState) }

// compareState: this is what a store's peer has after it applied the entry at index beside its data. changed says that
// this entry made it so; else the peer found it on its disk or in a snapshot, and then it is what the last change up
// to there has made.
func (v *Observer) compareState(e event.RegionState) {
	known := &v.region(e.Region).regions
	has := regionState{store: e.Store, state: e.State}
	i, found := known.find(e.Index)
	switch {
	case e.Changed:
		v.countCheck(checkState)
		if first, since := known.put(e.Index, has, statesMax, v.clock()); first.state != e.State {
			part := partOf(first, has)
			v.failIn(part, changedIn[part], checkState,
				eventAt(since, "store %d applied the entry at %d of region %d and has %s", first.store, e.Index,
					e.Region, first.state),
				v.eventNow("store %d applied the same entry and has %s", e.Store, e.State))
		}
		return
	case !found && i == 0:
		return // nobody remembers what it was then
	case !found:
		i--
	}
	v.countCheck(checkState)
	if last := known.value[i]; last.state != e.State {
		from := ", as a snapshot brought it"
		if last.store == e.Store {
			from = ", as a crash left it"
		}
		v.failIn(partOf(last, has)+from, checkState.File, checkState,
			eventAt(known.since[i], "store %d applied the entry at %d of region %d and had %s", last.store,
				known.at[i], e.Region, last.state),
			v.eventNow("store %d, which got it from its disk or in a snapshot as of %d, has %s", e.Store, e.Index, e.State))
	}
}

// alike is up to where two descriptions of a region are the same, word by word. Most of them is.
func alike(a, b string) int {
	common, short := 0, min(len(a), len(b))
	for i := 0; i < short && a[i] == b[i]; i++ {
		if a[i] == ' ' || a[i] == ',' {
			common = i
		}
	}
	if a[:short] == b[:short] {
		return short
	}
	return common
}

// partOf names the component that has made two descriptions of a region differ: they have the range, the version, the
// conf_ver and the peers in this order, whether the membership is joint, and then merges.
func partOf(a, b regionState) string {
	common := alike(a.state, b.state)
	rest := strings.TrimLeft(a.state[common:], " ,")
	if rest == "" {
		rest = strings.TrimLeft(b.state[common:], " ,")
	}
	switch {
	case strings.HasPrefix(rest, "joint"):
		return inMembers
	case strings.Contains(a.state[:common], "}"):
		return inMerge
	case !strings.Contains(a.state[:common], ")"):
		return inSplit // the ranges differ, and keys may begin with anything
	case strings.HasPrefix(rest, "c") || strings.HasPrefix(rest, "{") || strings.Contains(a.state[:common], "{"):
		return inMembers
	default:
		return inSplit
	}
}

// changedIn has, for each of these components, the file that changes a region.
var changedIn = map[string]string{
	inMerge: "system/store/merge.go:applyPrepareMerge", inMembers: "system/store/confchange_apply.go:applyConfChange",
	inSplit: "system/store/split_apply.go:applySplit",
}
