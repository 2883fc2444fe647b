package catalog

import (
	"math/rand/v2"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// LinkFaults is the variant of degraded links and of message faults.
var LinkFaults = fault.Variant{
	Name:      "net/link",
	About:     "links drop, duplicate, reorder, delay and replay messages",
	StoresMin: 1,
	Lasts:     true,
	Needs:     []fault.Requirement{needLinkQuality},
	Generate:  randomNet,
	Forms: append([]fault.Form{{
		Text: "net {Nodes:nodes} loss({Loss:0..100}) duplicate({Duplicate:0..100}) " +
			"reorder({Reorder:0..100}) [replay({Replay:0..100})] delay({Delay})",
		Prototype: Net{},
		About: "drops, duplicates, reorders or replays the given percentages of the messages to and from " +
			"NODES, and delays all of them by up to TIME",
		Step: "disturbs the messages to and from {Nodes}[; drops {Loss}%][; duplicates {Duplicate}%][; " +
			"reorders {Reorder}%][; replays {Replay}%][; delays them by up to {Delay}]",
	}, slowLinksForm, garbleForm}, messageForms...),
}

// Net loses, duplicates, reorders, replays or delays the messages to and from some nodes.
type Net struct {
	Nodes fault.Selector
	world.LinkFault
}

// Inject implements fault.Fault.
func (f Net) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	if err := s.DegradeLinks(nodes, f.LinkFault); err != nil {
		return fault.Evidence{}, err
	}
	return fault.Evidence{Text: "degraded the links of " + s.Names(nodes)}, nil
}

// Bounds on the generated message delay. The upper one is scaled to the target's pace.
const (
	netDelayMin = time.Millisecond
	netDelayMax = time.Second
)

// netPercentMax bounds the generated percentage of messages that each effect applies to.
const netPercentMax = 50

// randomNet usually picks only one of the five effects, so that a failure can be attributed to it.
func randomNet(d *fault.Dice) fault.Fault {
	f := Net{Nodes: d.RandomNodeSelector(6 /* pdOdds */)}
	if xrand.OneIn(d.Rand, 4) {
		f.Nodes = fault.EveryStore
	}

	// Effects are numbered by their index in percentages. The delay comes last.
	percentages := []*uint64{&f.Loss, &f.Duplicate, &f.Reorder, &f.Replay}
	delayEffect := len(percentages)
	allEffects := xrand.OneIn(d.Rand, 3)
	effect := d.Rand.IntN(delayEffect + 1)
	for i, percent := range percentages {
		if allEffects || effect == i {
			*percent = d.Between(1, netPercentMax)
		}
	}

	// Messages that are duplicated, reordered or replayed need a delay to arrive later.
	needsDelay := f.Duplicate+f.Reorder+f.Replay > 0
	if allEffects || effect == delayEffect || needsDelay {
		f.Delay = d.LogUniform(netDelayMin, d.Pace.Scale(netDelayMax))
	}
	return f
}

var needLinkDelays = fault.Requires[target.Latencies]("slow links")

// slowLinksForm is the form of SlowLinks. Only steps generate it.
var slowLinksForm = fault.Form{
	Text:      "net slow [from {From:nodes}] to {Nodes} by {By:1ns..1h}",
	Prototype: SlowLinks{From: fault.EveryStore},
	Needs:     []fault.Requirement{needLinkDelays},
	About:     "delays the messages from NODES, or from all stores, to STORES by TIME, and keeps their order",
	Step:      "delays the messages from {From} to {Nodes} by {By}",
}

// SlowLinks makes stores learn of everything late, while the others hear from them at once. Unlike a
// store that is cut off, such a store keeps receiving responses, and so believes that it is up to date.
type SlowLinks struct {
	// From selects the senders, and Nodes the receivers.
	From, Nodes fault.Selector
	// By is the delay of each message.
	By time.Duration
}

// Inject implements fault.Fault.
func (f SlowLinks) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	fault.ForEachPair(s.Select(f.From), nodes, func(from, to world.NodeID) { s.DelayLink(from, to, f.By) })
	return fault.Evidence{Text: "slowed the links to " + s.Names(nodes)}, nil
}

var needGarbledMessages = fault.Requires[target.Internals]("damaged messages")

// garbleForm is the form of Garble. Only steps generate it.
var garbleForm = fault.Form{
	Text:      "net garble pick({Pick})",
	Prototype: Garble{},
	Needs:     []fault.Requirement{needGarbledMessages},
	About: "corrupts snapshot chunks, and sends copies of messages to wrong stores; PICK is the seed " +
		"that selects them",
	Step: "corrupts snapshot chunks, and sends copies of messages to wrong nodes",
}

// Garble damages and misdirects some messages between all stores.
type Garble struct {
	// Pick seeds the choice of the messages.
	Pick uint64
}

// Inject implements fault.Fault.
func (f Garble) Inject(s *fault.Scope) (fault.Evidence, error) {
	stop := s.Capability[target.Internals]().GarbleMessages(rand.New(rand.NewPCG(f.Pick, 0)))
	s.ImpairNode(world.LinksDegraded, target.AnyNode, fault.Unit{Noun: "packet", Verb: "garbled"}, stop)
	return fault.Evidence{}, nil
}

var otherClusters = fault.Variant{
	Name:      "net/other-cluster",
	About:     "a node of another cluster, with the same region IDs and higher peer IDs, sends messages to this one",
	StoresMin: 1,
	Needs:     []fault.Requirement{fault.NeedLeader, needOtherClusters},
	Generate:  func(d *fault.Dice) fault.Fault { return otherCluster{Region: d.Region()} },
	Forms: []fault.Form{{
		Text:      "other-cluster region({Region})",
		Prototype: otherCluster{},
		About: "impersonates another cluster: sends the region's stores messages from newer peers and " +
			"removal notices, and sends PD a heartbeat with a newer epoch",
		Step: "sends messages of another cluster to the nodes of {Region}, and to {Service}",
	}},
}

// otherCluster sends messages from another cluster to a region's stores and to PD, which must
// ignore them.
type otherCluster struct{ Region uint64 }

func (f otherCluster) Inject(s *fault.Scope) (fault.Evidence, error) {
	r := s.SelectRegionWithLeader(f.Region)
	sent := s.Capability[target.Internals]().SendAsOtherCluster(r)
	return fault.WithEffect("%s from another cluster about %s", phrase.Plural(sent, "message"),
		phrase.Region(r.ID)), nil
}
