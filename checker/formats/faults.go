package formats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// This file turns the operations of a nemesis into a record of faults. Impairments excuse failures,
// so every doubt makes them longer and wider: a fault lasts from its invocation until its repair
// has completed, and an unknown fault may disturb any node.

// openFault is a fault that has not ended.
type openFault struct {
	faultAction
	// index is its position in File.faults.
	index int
}

// faultRecorder builds File.faults.
type faultRecorder struct {
	*reader
	// origin is the time from which the records count their seconds.
	origin world.Time
	// endS is the end of the history, at which every impairment ends until its repair is seen.
	endS float64
	open []openFault
	// repairs holds the subjects of the operations that end faults, by family.
	repairs map[string][]string
	// healsAll is set if the history has none of the usual faults for a bare :heal or :stop.
	healsAll bool
}

// Faults returns the faults that were injected during the history, sorted by their start.
func (f *File) Faults() []world.FaultRecord {
	if f.Run != nil {
		return xslices.Filter(f.Run.Faults, func(fault world.FaultRecord) bool { return fault.Skipped == "" })
	}
	return f.faults
}

// recordFaults converts the lines of the nemesis, which must have their final times.
func (r *reader) recordFaults() {
	if r.nemesis == nil {
		return
	}
	actions := xslices.Map(r.pairNemesis(), parseFaultAction)
	r.resolveStarts(actions)
	rec := faultRecorder{reader: r, repairs: map[string][]string{}}
	rec.healsAll = !slices.ContainsFunc(actions, faultAction.isEndedByHeal)
	end := int64(r.invoked)
	for _, c := range r.calls {
		end = max(end, c.lastPos().time)
	}
	for _, a := range actions {
		end = max(end, a.ended.time)
		if a.ends && !slices.Contains(rec.repairs[a.family.name], a.subject) {
			rec.repairs[a.family.name] = append(rec.repairs[a.family.name], a.subject)
		}
	}
	if pos, timeless := checker.FilePosition(world.Time(end)); timeless {
		rec.origin = world.Time(end - pos)
	}
	rec.endS = rec.seconds(end)
	for _, a := range actions {
		rec.apply(a)
	}
}

// seconds converts a time of the history to one of a record.
func (rec *faultRecorder) seconds(at int64) float64 { return world.Time(at).Sub(rec.origin).Seconds() }

// apply begins or ends the faults of an action.
func (rec *faultRecorder) apply(a faultAction) {
	idle := Unchecked{Text: "other operations of the nemesis", Reason: "they neither began nor ended a fault"}
	switch {
	case strings.HasPrefix(a.name, "check-"), a.ends && a.failed:
		rec.skip(int(a.began.line), idle)
	case a.ends && rec.end(a):
	case a.verb == "restart" && a.subject == "": // of a server that was running
		a.family = familyOf(killFamily)
		rec.begin(a)
		rec.end(a)
	case a.ends && (a.family.name != "" || a.subject == ""):
		rec.skip(int(a.began.line), idle)
	default: // even a name such as reset-connections is a fault if it ends none
		rec.begin(a)
	}
}

// begin records a new fault.
func (rec *faultRecorder) begin(a faultAction) {
	f := world.FaultRecord{
		Kind:    cmp.Or(a.family.name, a.subject, unnamedFamily),
		Entry:   -1,
		Fault:   cmp.Or(a.name, unnamedFamily),
		Origin:  rec.origin,
		AtS:     rec.seconds(a.began.time),
		HealS:   rec.endS,
		Active:  true,
		Unknown: a.failed || a.result.isEmpty(),
	}
	f.TookEffect = !f.Unknown
	if !a.result.isEmpty() {
		f.Evidence = quote(a.result.String())
	}
	f.Impairments = rec.impairments(a)
	for i := range f.Impairments {
		impaired := &f.Impairments[i]
		impaired.Origin, impaired.FromS, impaired.ToS = f.Origin, f.AtS, f.HealS
		if impaired.Node != 0 {
			f.Nodes = append(f.Nodes, impaired.Node)
		}
	}
	switch {
	case f.Impairments[0].Kind == world.LinksCut:
		f.Kind = partitionFamily
		f.Named = f.Fault + " " + rec.describeCuts(f.Impairments)
	case f.Nodes != nil:
		f.Named = f.Fault + " " + rec.nameNodes(f.Nodes)
	case !a.argument.isEmpty():
		f.Named = fmt.Sprintf("%s %.60s", f.Fault, a.argument)
	}
	rec.open = append(rec.open, openFault{faultAction: a, index: len(rec.faults)})
	rec.faults = append(rec.faults, f)
}

// nameNodes returns the sorted names of nodes.
func (rec *faultRecorder) nameNodes(nodes []world.NodeID) string {
	return strings.Join(xslices.SortedSet(xslices.Map(nodes, rec.NodeName)), ",")
}

// describeCuts groups the nodes that have lost the same peers: "n1 | n2,n3".
func (rec *faultRecorder) describeCuts(cuts []world.Impairment) string {
	sides := map[string][]world.NodeID{}
	for _, cut := range cuts {
		lost := rec.nameNodes(cut.Peers)
		sides[lost] = append(sides[lost], cut.Node)
	}
	var parts []string
	for _, lost := range slices.Sorted(maps.Keys(sides)) {
		if own := rec.nameNodes(sides[lost]); !slices.Contains(parts, own+" | "+lost) {
			parts = append(parts, lost+" | "+own)
		}
	}
	return strings.Join(parts, " and ")
}

// impairments returns the effects of a fault, without their times. There is at least one.
func (rec *faultRecorder) impairments(a faultAction) []world.Impairment {
	var cuts []world.Impairment
	for _, v := range slices.CompactFunc([]*value{a.argument, a.result}, (*value).equal) {
		if grudge, labeled := grudgeIn(v); grudge != nil && (labeled || a.family.name == partitionFamily) {
			cuts = rec.addCuts(cuts, grudge)
		}
	}
	if cuts != nil {
		return cuts
	}
	if nodes := rec.targets(a); nodes != nil && a.family.name != "" && !a.failed {
		return xslices.Map(nodes, func(id world.NodeID) world.Impairment {
			return world.Impairment{Kind: a.family.effect, Node: id}
		})
	}
	rec.skip(int(a.began.line), Unchecked{
		Text:   "the effects of faults",
		Reason: "unknown, so they may disturb any node",
	})
	return []world.Impairment{{Kind: world.NodeDisturbed}}
}

// targets returns the nodes that the result of an action names, or else those of its argument.
func (rec *faultRecorder) targets(a faultAction) []world.NodeID {
	if nodes := rec.nodesIn(a.result); nodes != nil {
		return nodes
	}
	return rec.nodesIn(a.argument)
}

// addCuts adds the links that a grudge cuts to cuts, which has one impairment per sender.
func (rec *faultRecorder) addCuts(cuts []world.Impairment, grudge *value) []world.Impairment {
	for pair := range slices.Chunk(grudge.items, 2) {
		receiver := rec.nodeOf(&pair[0], 0)
		for _, name := range pair[1].items {
			sender := rec.nodeOf(&name, 0)
			at := slices.IndexFunc(cuts, func(cut world.Impairment) bool { return cut.Node == sender })
			if at < 0 {
				at = len(cuts)
				cuts = append(cuts, world.Impairment{Kind: world.LinksCut, Node: sender})
			}
			cuts[at].Peers = xslices.SortedSet(append(cuts[at].Peers, receiver))
		}
	}
	return cuts
}

// undoes reports whether the action a ends the fault f. A general action, such as :heal, ends the
// faults for which the history has no more specific one.
func (rec *faultRecorder) undoes(a faultAction, f openFault) bool {
	own := rec.repairs[f.family.name]
	switch {
	case a.family == f.family && a.subject == f.subject:
		return true
	case a.subject != "" || slices.Contains(own, f.subject):
		return false
	case a.family.name != "":
		return a.family == f.family
	case f.family.name == "": // a change of members, for example, is permanent
		return rec.healsAll || slices.Contains(startVerbs, f.verb)
	case f.family.name == killFamily || f.family.name == pauseFamily:
		return own == nil && (rec.healsAll || a.verb == "recover" || a.verb == "restore" || rec.targets(a) != nil)
	}
	return own == nil
}

// end ends the impairments that an action repairs, and reports whether there were any.
func (rec *faultRecorder) end(a faultAction) (repaired bool) {
	nodes := rec.targets(a)
	now := rec.seconds(a.ended.time)
	rec.open = slices.DeleteFunc(rec.open, func(open openFault) bool {
		if !rec.undoes(a, open) {
			return false
		}
		f := &rec.faults[open.index]
		f.Active = false
		for i := range f.Impairments {
			impaired := &f.Impairments[i]
			// A repair that names nodes still ends all cuts, and the impairments of unknown nodes.
			ignoresTargets := nodes == nil || impaired.Node == 0 || impaired.Kind == world.LinksCut
			switch {
			case impaired.ToS < rec.endS: // it has already ended
			case ignoresTargets || slices.Contains(nodes, impaired.Node):
				impaired.ToS = now
				repaired = true
			default:
				f.Active = true
			}
		}
		if !f.Active {
			f.HealS = now
		}
		return !f.Active
	})
	return repaired
}
