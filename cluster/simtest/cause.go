package simtest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/nemesis"
	"ordeal/world"
)

// Many checks see only a symptom, such as replicas that differ. This file traces a symptom back to the function that
// made the state wrong, from the faults, the journal and the message. docs/decisions/0040-cause.md has the rules.

const (
	// stepWindow is how long before a symptom a step of a replica is suspect. The cluster is checked every 100 ms.
	stepWindow = 150 * time.Millisecond
	// faultWindow is how long after its end a disk fault is suspect.
	faultWindow = 2 * time.Second
	// crashWindow is how long before a store's last line a step counts as cut short by the crash.
	crashWindow = 20 * time.Millisecond
)

var (
	storeNamed  = regexp.MustCompile(`\bstore (\d+)`)
	nodeNamed   = regexp.MustCompile(`\b(?:store (\d+)|(s\d+|pd\d*)\b)`)
	regionNamed = regexp.MustCompile(`\b(?:region |r)(\d+)\b`)
)

// scene is where and when a violation happened. Nodes have the names that the journal gives them.
type scene struct {
	nodes    []string
	regions  []uint64
	from, to world.Time
	// text is the check's name and the message.
	text string
}

func sceneOf(v *checker.Violation) scene {
	s := scene{nodes: nodesNamed(v.Message), from: v.At.Add(-stepWindow), to: v.At, text: v.Check + ": " + v.Message + "."}
	for _, m := range regionNamed.FindAllStringSubmatch(v.Message, -1) {
		id, _ := strconv.ParseUint(m[1], 10, 64) // an overflow names no region
		s.regions = append(s.regions, id)
	}
	if containsAll(v.Message, []string{"PD's group", "another hash"}) {
		s.from = 0 // PD's members are compared only at the end of a run
	}
	if len(v.Ops) > 0 {
		s.from, s.to = report.Span(v)
	}
	for _, o := range v.Ops {
		if o.Region != 0 {
			s.regions, s.nodes = append(s.regions, o.Region), append(s.nodes, storeName(o.Store))
		}
	}
	return s
}

// nodesNamed are the nodes that a text names. A region's list of peers does not count.
func nodesNamed(text string) (all []string) {
	for _, m := range nodeNamed.FindAllStringSubmatch(peerList.ReplaceAllString(text, ""), -1) {
		if m[2] == "pd1" {
			m[2] = cluster.PDName(cluster.PDNode)
		}
		all = append(all, cmp.Or(m[2], "s"+m[1]))
	}
	return all
}

var peerList = regexp.MustCompile(`\{s\d+:[^}]*\}`)

// locate names the function to read first for a violation, which is one of all. It is harness.Hooks.Locate.
func locate(v *checker.Violation, all []checker.Violation, lines []journal.Line, faults []nemesis.Record) {
	at := sceneOf(v)
	file := byMessage(at, all)
	if v.Symptom == checker.WrongState || v.Check == noPanic.Title {
		origin, place := byStep(at, v.Ops, lines)
		if v.Origin = origin; origin != nil && v.Check != noPanic.Title { // a panic's stack says more than the step
			file, at.text = cmp.Or(place, file), at.text+"; "+origin.What
		}
	}
	if v.Symptom != checker.NoSymptom {
		if origin, place := byDiskFault(at, faults); origin != nil {
			v.Origin, file = origin, place
		}
	}
	if file != "" && file != v.File {
		v.File, v.Component = file, componentOf(file)
	}
}

// keyOutside matches the panic for a write outside of its region, with the versions of the region and of the entry.
var keyOutside = regexp.MustCompile(` v(\d+) .*of epoch .*version:(\d+), writes .* not in the region`)

// byMessage is the place that the words of a violation point to, "" for none.
func byMessage(at scene, all []checker.Violation) string {
	for _, p := range sharedPlaces {
		if !strings.Contains(at.text, "PD's group") && strings.Contains(at.text, p.check) && slices.ContainsFunc(all, func(v checker.Violation) bool { return v.Check == p.also }) {
			return p.file
		}
	}
	if m := keyOutside.FindStringSubmatch(at.text); m != nil {
		if m[1] == m[2] {
			return "system/store/propose.go:rejectStaleOps" // the key was outside when the entry was proposed
		}
		return "system/store/apply.go:applyOps"
	}
	for _, p := range messagePlaces {
		if containsAll(at.text, p.words) {
			return p.file
		}
	}
	return ""
}

// byDiskFault finds the last fault that took data from a node of the scene, and the function that has to notice that.
func byDiskFault(at scene, faults []nemesis.Record) (*checker.Event, string) {
	for _, r := range slices.Backward(faults) {
		hit := nodesNamed(r.Text)
		if !r.TookEffect || len(hit) == 0 || r.AppliedAt > at.to || r.HealedAt != nemesis.Open && r.HealedAt.Add(faultWindow) < at.from ||
			len(at.nodes) > 0 && !slices.Contains(at.nodes, hit[0]) {
			continue
		}
		for _, f := range diskFaults {
			if containsAll(nemesis.Text(r.Fault)+": "+r.Text, f.words) && strings.Contains(at.text, f.seen) {
				return &checker.Event{At: r.AppliedAt, What: hit[0] + " " + f.did}, f.file
			}
		}
	}
	return nil, ""
}

// byStep finds the last step that changed a replica of the scene, and its function. That is "" for a restart.
func byStep(at scene, ops []checker.Op, lines []journal.Line) (*checker.Event, string) {
	for _, o := range ops {
		l, _ := lastStep(scene{[]string{storeName(o.Store)}, []uint64{o.Region}, at.from, o.Return, ""}, lines)
		var frozen uint64
		if _, err := fmt.Sscanf(l.Text, "index=%d", &frozen); err == nil && l.Event == journal.MergeFrozen && o.ApplyIndex >= frozen {
			return &checker.Event{At: l.At, What: fmt.Sprintf("%s applied PrepareMerge to region %d at index %d, and went on serving it",
				l.Node, l.Region, frozen)}, "system/store/merge.go:takesWrites"
		}
	}
	l, step := lastStep(at, lines)
	if step == nil && len(at.nodes) > 0 && strings.Contains(at.text, "booting node") {
		return beforeCrash(at.nodes[0], at.regions, at.to, lines)
	}
	if step == nil {
		return nil, ""
	}
	if l.Event == journal.Started {
		if origin, file := beforeCrash(l.Node, at.regions, l.At, lines); origin != nil {
			return origin, file
		}
	}
	return &checker.Event{At: l.At, What: step.text(l)}, step.file
}

// beforeCrash finds a step that was the last act of a node before a start. The crash may have left a part of its writes.
func beforeCrash(node string, regions []uint64, start world.Time, lines []journal.Line) (*checker.Event, string) {
	for _, last := range slices.Backward(lines) {
		if last.Node != node || last.At >= start || last.Event == journal.Started {
			continue
		}
		l, step := lastStep(scene{[]string{node}, regions, last.At.Add(-crashWindow), last.At, ""}, lines)
		if step == nil || step.file == "" {
			break
		}
		return &checker.Event{At: l.At, What: step.text(l) + ", and crashed"}, step.file
	}
	return nil, ""
}

func storeName(id uint64) string { return "s" + strconv.FormatUint(id, 10) }

// lastStep returns the last line of a scene that is one of steps. Of lines of one moment, the first in steps counts.
func lastStep(at scene, lines []journal.Line) (found journal.Line, step *replicaStep) {
	best := len(steps)
	for _, l := range slices.Backward(lines) {
		if l.At < at.from || step != nil && l.At < found.At {
			break
		}
		if l.At > at.to || !slices.Contains(at.nodes, l.Node) || l.Region != 0 && !slices.Contains(at.regions, l.Region) {
			continue
		}
		if i := slices.IndexFunc(steps[:best], func(s replicaStep) bool {
			return s.event == l.Event && strings.Contains(at.text, s.seen) &&
				strings.HasPrefix(s.file, "pd/") == strings.HasPrefix(l.Node, "pd")
		}); i >= 0 {
			found, step, best = l, &steps[i], i
		}
	}
	return found, step
}

// text tells of a step in the words of a report.
func (s *replicaStep) text(l journal.Line) string {
	return l.Node + " " + strings.ReplaceAll(s.did, "#", strconv.FormatUint(l.Region, 10))
}

// guardFile matches data structures, codecs, and the checks that a shard stays with its own regions.
var guardFile = regexp.MustCompile(`(_state|/ranges|/store|/key|codec|/exclusive)\.go|:markReady$`)

// panicPlace is the innermost function of a panic's stack that does more than guard a data structure. A panic of a
// library, and one of package raft below PD, belongs to the caller.
func panicPlace(stack []string) string {
	inPD := slices.ContainsFunc(stack, func(f string) bool { return strings.HasPrefix(f, "pd/") })
	for _, f := range stack {
		module, _, _ := strings.Cut(f, "/")
		if inPD && module == "pd" || !inPD && !guardFile.MatchString(f) && !strings.Contains(module, ".") {
			return f
		}
	}
	return stack[0]
}

func containsAll(text string, words []string) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) })
}
