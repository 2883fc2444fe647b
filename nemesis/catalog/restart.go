package catalog

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var restarts = fault.Variant{
	Name:      "restart/store",
	About:     "stores restart one after another, or one restarts repeatedly",
	Busy:      600 * time.Millisecond,
	StoresMin: 3,
	Traits:    fault.AlwaysEffective,
	Generate:  randomRestart,
	Forms: []fault.Form{
		{
			Text:      "restart rolling {Nodes}",
			Prototype: Restart{Rolling: true},
			About:     "each store in turn briefly loses power, once the previous one is serving again",
			Step:      "briefly cuts the power of {Nodes}, one node at a time",
		},
		{
			Text:      fmt.Sprintf("restart loop {Nodes} times({Times:1..%d})", restartMax),
			Prototype: Restart{},
			About:     "the first of STORES briefly loses power, several times",
			Step:      "briefly cuts the power of {Nodes}, {Times}×",
		},
		{
			Text:      fmt.Sprintf("restart loop {Nodes} times({Times:1..%d}) late({Late})", restartMax),
			Prototype: Restart{},
			Needs:     []fault.Requirement{needLinkQuality},
			About: "also delays its messages by up to TIME, so that it receives responses meant for an " +
				"earlier incarnation",
			Step: "briefly cuts the power of {Nodes}, {Times}×, and delays its messages by up to {Late}",
		},
	},
}

// Restart briefly cuts the power of stores: either several in turn, as in a rolling upgrade,
// or one repeatedly, as in a crash loop.
type Restart struct {
	// If Rolling is set, each store in Nodes is restarted once. Otherwise the first store in Nodes
	// is restarted repeatedly.
	Rolling bool
	Nodes   fault.Selector
	// Times is the number of restarts, from 1 to restartMax. A rolling restart ignores it.
	Times uint64
	// Late, if positive, is the maximum delay on the store's messages during the fault, so that
	// responses to one incarnation reach the next.
	Late time.Duration
}

// Parts implements fault.Composite.
func (f Restart) Parts() []fault.Fault { return fault.PartsIf(f.Late > 0, Net{}) }

// A restarting store is down for restartDown. The next restart follows restartUp later or, if the
// target implements Processes, as soon as the store is serving. restartMax bounds Times, and thus the
// delay of the next fault.
const (
	restartDown = 30 * time.Millisecond
	restartUp   = 120 * time.Millisecond
	restartMax  = 8

	// Bounds on the message delay in a crash loop. The range extends from a fraction of the time
	// between two restarts to several such periods.
	restartLateMin, restartLateMax = 20 * time.Millisecond, 400 * time.Millisecond
)

// Inject performs the restarts. It skips any store that is needed for a majority.
func (f Restart) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	notServing := FirstNotServing(s, s.Target)
	if f.Rolling && notServing != 0 && target.IsPaced(s.Target) {
		s.Skipf("cannot start a rolling restart: %s is not serving", s.Name(notServing))
	}
	if !f.Rolling {
		s.Narrow(f.Nodes, nodes[0])
		nodes = slices.Repeat(nodes[:1], int(f.Times))
	}
	if f.Late > 0 {
		if err := s.DegradeLinks(nodes[:1], world.LinkFault{Delay: f.Late}); err != nil {
			return fault.Evidence{}, err
		}
		defer s.RestoreLinks()
	}
	var restarted []world.NodeID
	var errs error
	var lost target.LostWrites
	for _, n := range nodes {
		if !s.Target.Up(n) || !canLoseStore(s.Target) {
			continue
		}
		called := s.Now()
		lostNow, err := s.CrashNode(n)
		if err != nil {
			errs = fault.JoinErrors(errs, err, s.BringUp(n))
			continue
		}
		if len(restarted) == 0 && f.Late == 0 { // otherwise the fault has already begun
			s.MarkCrash(called, lostNow)
		}
		s.Sleep(target.TimeScaleOf(s.Target).Scale(restartDown))
		errs = fault.JoinErrors(errs, s.BringUp(n))
		restarted = append(restarted, n)
		lost = fault.AddLosses(lost, lostNow)
		if !f.Rolling {
			s.Sleep(target.TimeScaleOf(s.Target).Scale(restartUp))
			continue
		}
		if s.IsKeptDown(n) {
			break // another fault has taken it down meanwhile
		}
		if !awaitServing(s, n) {
			errs = fault.JoinErrors(errs,
				fmt.Errorf("%s is not serving %v after its restart; skipping the remaining stores",
					s.Name(n), ServingTimeout))
			break
		}
	}
	if len(restarted) == 0 && errs == nil {
		s.Skipf("cannot restart %s without losing a quorum", s.Names(nodes))
	}
	text := s.Names(restarted) + " restarted" + fault.LossEvidence(lost)
	return fault.Evidence{TookEffect: len(restarted) > 0, Text: text}, errs
}

// randomRestart returns a rolling restart or a crash loop. In a large cluster, the rolling restart
// is limited to some of the first restartMax stores, because it delays all following faults.
func randomRestart(d *fault.Dice) fault.Fault {
	if xrand.OneIn(d.Rand, 2) {
		f := Restart{Rolling: true, Nodes: fault.EveryStore}
		if d.StoreCount > restartMax {
			f.Nodes = fault.Stores(d.Mask(restartMax))
		}
		return f
	}
	f := Restart{Nodes: d.Store(), Times: 2 + d.Rand.Uint64N(4)}
	f.Nodes = d.MaybeLeader(2, f.Nodes)
	if xrand.OneIn(d.Rand, 2) {
		f.Late = d.LogUniform(d.ScaleRange(restartLateMin, restartLateMax))
	}
	return f
}

// Reconfigurations is the variant of Reconfigure.
var Reconfigurations = fault.Variant{
	Name:      "restart/reconfigure",
	About:     "nodes restart with other settings",
	StoresMin: 1,
	Needs:     []fault.Requirement{needReconfigurations},
	Generate:  randomReconfiguration,
	Forms: []fault.Form{
		{
			Text:      "reconfigure {Nodes:nodes} [rolling] pick({Pick})",
			Prototype: Reconfigure{},
			About: "the nodes briefly lose power, and start with the settings that PICK determines. With " +
				"rolling, each does so once the previous one is serving again",
			Step: "briefly cuts the power of {Nodes}[, one at a time{Rolling}], to change settings",
		},
		{
			Text:      "reconfigure {Nodes:nodes} [rolling] pick({Pick}) graceful",
			Prototype: Reconfigure{Graceful: true},
			Needs:     []fault.Requirement{fault.NeedProcesses},
			About:     "stops them with SIGTERM instead",
			Step:      "briefly stops {Nodes} with SIGTERM[, one at a time{Rolling}], to change settings",
		},
	},
}

var needReconfigurations = fault.Requirement{
	Description: "changes of settings, unless one is changeable and not fixed by -set",
	SupportedBy: func(t target.Target) bool {
		unchangeable, _ := fault.FixedRoles(t)
		return !slices.Contains(unchangeable, target.RoleStore) || !slices.Contains(unchangeable, target.RolePD)
	},
}

// Reconfigure restarts nodes with other settings. Nothing restores the old ones. A node that
// another fault has taken down stays down, and returns with the new settings.
type Reconfigure struct {
	Nodes fault.Selector
	// Rolling restarts the nodes in turn, instead of all at once.
	Rolling bool
	// Pick determines the settings that change, and their new values.
	Pick uint64
	// Graceful stops the nodes with SIGTERM. Otherwise they lose power, and must recover with the new
	// settings what they wrote with the old ones.
	Graceful bool
}

// Inject does not wait for the last node to serve, so that other faults can hit its first start, in
// which a server may convert its data.
func (f Reconfigure) Inject(s *fault.Scope) (all fault.Evidence, errs error) {
	nodes := s.Select(f.Nodes)
	if !f.Rolling {
		return f.restart(s, nodes, true /* isFirst */)
	}
	if n := FirstNotServing(s, s.Target); n != 0 && target.IsPaced(s.Target) {
		s.Skipf("cannot start a rolling restart: %s is not serving", s.Name(n))
	}
	for i, n := range nodes {
		e, err := f.restart(s, []world.NodeID{n}, i == 0)
		all = all.Merge(e)
		errs = fault.JoinErrors(errs, err)
		if isLast := i == len(nodes)-1; !isLast && s.Target.Up(n) && !awaitServing(s, n) {
			stopped := fault.WithoutEffect("%s is not serving after %v, so the other nodes keep their settings",
				s.Name(n), ServingTimeout)
			return all.Merge(stopped), errs
		}
	}
	return all, errs
}

// restart stops the nodes that are up, changes the settings of all nodes, and starts the former
// again. isFirst is set if the fault begins with this restart.
func (f Reconfigure) restart(s *fault.Scope, nodes []world.NodeID, isFirst bool) (fault.Evidence, error) {
	up := target.UpOnly(s.Target, nodes)
	var stopped fault.Evidence
	var stopErr error
	switch {
	case len(up) == 0:
	case f.Graceful:
		stopped, stopErr = s.StopGracefully(up)
	default:
		stopped, stopErr = s.Crash(up, isFirst)
	}

	changes := s.Capability[target.Reconfigurations]().Reconfigure(nodes, f.Pick)
	if len(up) > 0 {
		s.Sleep(target.TimeScaleOf(s.Target).Scale(restartDown))
	}
	startErr := s.BringUp(up...)
	return stopped.Merge(describeChanges(s.Target, nodes, changes)), fault.JoinErrors(stopErr, startErr)
}

// describeChanges returns the evidence for the changes of the nodes. Nodes with equal changes are
// listed together.
func describeChanges(t target.Target, nodes []world.NodeID, changes []target.SettingChange) (all fault.Evidence) {
	var texts []string
	nodesByText := map[string][]world.NodeID{}
	for _, n := range nodes {
		own := xslices.Filter(changes, func(c target.SettingChange) bool { return c.Node == n })
		text := xslices.Join(own, ", ", target.SettingChange.String)
		if !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
		nodesByText[text] = append(nodesByText[text], n)
	}
	for _, text := range texts {
		who := target.NamesOf(t, nodesByText[text])
		if text == "" {
			all = all.Merge(fault.WithoutEffect("no setting of %s could change", who))
		} else {
			all = all.Merge(fault.WithEffect("%s changed %s", who, text))
		}
	}
	return all
}

const (
	// pickLimit is the exclusive upper bound on generated values of Reconfigure.Pick.
	pickLimit = 1_000_000
	// If both roles have changeable settings, one in reconfigurePDOdds faults changes those of PD.
	reconfigurePDOdds = 5
)

// randomReconfiguration returns a restart of one node, of all nodes in turn, or of all at once.
func randomReconfiguration(d *fault.Dice) fault.Fault {
	f := Reconfigure{
		Nodes:    fault.EveryStore,
		Pick:     d.Rand.Uint64N(pickLimit),
		Graceful: d.Options.Supports(fault.NeedProcesses) && xrand.OneIn(d.Rand, 2),
	}
	isChangeable := func(role target.Role) bool { return !slices.Contains(d.Options.Unchangeable, role) }
	role, count := target.RoleStore, d.StoreCount
	onlyPD := !isChangeable(target.RoleStore)
	if onlyPD || (isChangeable(target.RolePD) && xrand.OneIn(d.Rand, reconfigurePDOdds)) {
		role, count = target.RolePD, d.Options.PDs
		f.Nodes = fault.EveryPDMember
	}
	if slices.Contains(d.Options.Uniform, role) || count <= 1 {
		return f
	}

	const (
		oneNode = iota
		inTurn
		atOnce
	)
	switch xrand.Pick(d.Rand, oneNode, inTurn, atOnce) {
	case oneNode:
		if role == target.RolePD {
			f.Nodes = d.PDMember()
		} else {
			f.Nodes = d.LeaderOrStore(2)
		}
	case inTurn:
		f.Rolling = true
		if role == target.RoleStore && count > restartMax { // see randomRestart
			f.Nodes = fault.Stores(d.Mask(restartMax))
		}
	}
	return f
}
