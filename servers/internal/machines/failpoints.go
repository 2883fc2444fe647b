package machines

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

const (
	// failpointsVariable names the file that arms a node's failpoints.
	failpointsVariable = "ORDEAL_FAILPOINTS"
	// failpointsSuffix is appended to a node's directory to name that file.
	failpointsSuffix = ".failpoints"
	// hookReached is the event that the hook reports at the first hit of a failpoint in a process.
	hookReached = "reached"
	// hookCrash is the event with which the hook requests a crash.
	hookCrash = "crash"
)

// failpoints implements target.FailpointControl for a server into which package build has compiled
// its hook. The hook decides when a failpoint fires. For a crash, it blocks its goroutine until the
// harness has ended the process, so the exit is that of any other injected crash.
type failpoints struct {
	cluster *Cluster

	// mu is held during crashes, so that none follows the end of its fault.
	mu sync.Mutex
	// armings holds the active calls of Arm, oldest first.
	armings []*arming
	// serial is the serial number of the latest arming.
	serial int
	// reached counts the processes that have hit each failpoint.
	reached map[nodePoint]uint64
}

// nodePoint is a failpoint of one node.
type nodePoint struct {
	node  *Machine
	point string
}

// arming is the action of one call of Arm.
type arming struct {
	target.Act
	// serial lets the hook distinguish a new arming, whose hits it counts from zero, from one that
	// is merely written to the file again.
	serial int
	// points lists the failpoints that are still armed.
	points []string
	// node is the affected store, or target.AnyNode.
	node world.NodeID
	// fired lists the failpoints that have fired.
	fired []string
}

func newFailpoints(s *Cluster) *failpoints {
	return &failpoints{cluster: s, reached: map[nodePoint]uint64{}}
}

// Failpoints implements target.FailpointControl.
func (f *failpoints) Failpoints() []string { return f.cluster.cfg.Settings.Failpoints }

// Arm implements target.FailpointControl.
func (f *failpoints) Arm(points []string, n world.NodeID, act target.Act) (disarm func() []string, err error) {
	if act.Kind == target.ActError {
		return nil, errors.New("a server's failpoints cannot inject errors: use crash-at or delay-at")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.serial++
	a := &arming{Act: act, serial: f.serial, points: points, node: n}
	f.armings = append(f.armings, a)
	if err := f.publish(); err != nil {
		f.armings = xslices.Without(f.armings, a)
		f.republish()
		return nil, err
	}
	return func() (fired []string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.armings = xslices.Without(f.armings, a)
		f.republish()
		return xslices.SortedSet(a.fired)
	}, nil
}

// armingOf returns the newest arming of a failpoint, or nil. f.mu must be held.
func (f *failpoints) armingOf(key nodePoint) *arming {
	for _, a := range slices.Backward(f.armings) {
		if (a.node == target.AnyNode || int(a.node) == key.node.ID) && slices.Contains(a.points, key.point) {
			return a
		}
	}
	return nil
}

// end prevents further crashes at the end of the run.
func (f *failpoints) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.armings = nil
}

// publish writes the file of each store. f.mu must be held.
//
// The file has a line for each armed failpoint: its name, the serial number, the hit at which it
// fires or 0, and Act.Rare and Act.By in nanoseconds. For example, this line delays the third hit
// by 1 ms:
//
//	beforeCommit 7 3 0 1000000
func (f *failpoints) publish() error {
	for _, m := range f.cluster.Stores() {
		var text strings.Builder
		for _, point := range f.Failpoints() {
			key := nodePoint{node: m, point: point}
			a := f.armingOf(key)
			if a == nil {
				continue
			}
			nth := a.Skip + 1
			if a.Rare > 0 && f.reached[key] > 0 {
				nth = 0 // only the hook knows whether it is rare
			}
			fmt.Fprintf(&text, "%s %d %d %d %d\n", point, a.serial, nth, a.Rare, a.By)
		}
		if err := f.cluster.cfg.Simulation.ReplaceFile(m.Dir+failpointsSuffix, text.String()); err != nil {
			return err
		}
	}
	return nil
}

// republish is publish for a caller that cannot return the error. f.mu must be held.
func (f *failpoints) republish() {
	if err := f.publish(); err != nil {
		f.noteError(err)
	}
}

// noteError logs an error that has no caller to return to, in the log of the first node.
func (f *failpoints) noteError(err error) {
	f.cluster.nodes[0].log.Note("failpoints: " + err.Error())
}

// handleReport handles a report of the hook in a node's output. It does not block, because a
// crash waits for the end of that output.
func (f *failpoints) handleReport(m *Machine, report string) {
	point, event, _ := strings.Cut(report, " ")
	if event != hookReached && event != hookCrash {
		m.log.Note("delay of " + event + " at failpoint " + point)
	}
	go f.handleEvent(nodePoint{node: m, point: point}, event, m.log.Incarnation())
}

// handleEvent records an event and performs a crash. incarnation identifies the process that
// reported it.
func (f *failpoints) handleEvent(key nodePoint, event string, incarnation int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := key.node
	a := f.armingOf(key)
	if event == hookReached {
		f.reached[key]++
		return
	}
	if a == nil {
		return // the fault has ended
	}

	crash := event == hookCrash
	if crash {
		replaced := a.Kind != target.ActCrash
		restarted := incarnation != m.log.Incarnation()
		if replaced || restarted || m.paused.Load() || !m.IsUp() {
			return // another fault came first
		}
	}
	a.fired = append(a.fired, key.point)
	if !crash && a.Rare > 0 {
		return // such delays repeat
	}

	// The failpoint fires only once, even if the call has armed it on all nodes.
	a.points = xslices.Without(a.points, key.point)
	if crash {
		m.log.NoteAction("crash at failpoint " + key.point)
		powerLoss := !a.Process
		if err := m.crashAndRestart(target.StopAtFailpoint(key.point), powerLoss); err != nil {
			f.noteError(err)
		}
	}
	f.republish()
}

// countReached returns the number of processes that have hit each failpoint, for Summary.Reached.
func (f *failpoints) countReached() map[string]uint64 {
	counts := map[string]uint64{}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, point := range f.Failpoints() {
		for _, m := range f.cluster.nodes {
			counts[runs.FailpointPrefix+point] += f.reached[nodePoint{node: m, point: point}]
		}
	}
	return counts
}
