package nemesis

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Message faults are the forms of the family net that decide the fates of single packets. A
// [MessageInjector] performs them instead of the runner, so no other fault can delay or heal them. They
// are mild enough for a system to make progress, and are recorded as world.Impairment.Mild.

var needInterception = requirementOf[target.Simulator]("faults of single messages")

var messageForms = []form{
	{
		text:      "net unreliable loss({Loss}) duplicate({Duplicate}) reorder({Reorder}) late({Late})",
		prototype: unreliableNet{},
		traits:    standsAlone,
		needs:     []requirement{needInterception},
		written:   true,
		about: "drops, duplicates and reorders small percentages of the messages on all links, such as 0.25. A " +
			"duplicate arrives up to TIME late. The system must still make progress",
		step: "makes all links unreliable[; drops {Loss}% of the messages][; duplicates {Duplicate}%, up to " +
			"{Late} late][; reorders {Reorder}%]",
	},
	singleMessageForm(loseMessage, "net lose {Type} {Sender}->{Receiver}",
		"drops the next [message of a type](#single-messages) on a link. This form and the next three take "+
			"no duration",
		"drops the next {Type} from {Sender} to {Receiver}"),
	singleMessageForm(duplicateMessage, "net duplicate {Type} {Sender}->{Receiver} after({Delay})",
		"delivers that message again, TIME later. Requests and replies are never duplicated",
		"delivers the next {Type} from {Sender} to {Receiver} twice[, {Delay} apart]"),
	singleMessageForm(reorderMessage, "net reorder {Type} {Sender}->{Receiver}",
		"lets that message overtake others, and be overtaken, within the normal latency",
		"lets the next {Type} from {Sender} to {Receiver} arrive out of order"),
	singleMessageForm(reorderMessage, "net delay {Type} {Sender}->{Receiver} by({Delay})",
		"delays that message by TIME, while later ones overtake it",
		"delays the next {Type} from {Sender} to {Receiver} by {Delay}"),
}

func singleMessageForm(action messageAction, text, about, step string) form {
	return form{
		text:      text,
		prototype: singleMessage{Action: action},
		traits:    instantaneous | standsAlone,
		needs:     []requirement{needInterception},
		written:   true,
		about:     about,
		step:      step,
	}
}

// unreliableNet affects random packets on all links.
type unreliableNet struct {
	Loss, Duplicate, Reorder percentage
	// Late is the longest additional latency of a duplicate.
	Late time.Duration
}

type messageAction uint8

const (
	loseMessage messageAction = iota + 1
	duplicateMessage
	reorderMessage
)

// singleMessage affects the first packet on a link that is sent at or after the time of its entry, and
// that has a message of a type. The other messages of that packet share its fate.
type singleMessage struct {
	Action messageAction
	// Type is a result of target.Internals.MessageTypesOf, or a world.PacketKind.
	Type             string
	Sender, Receiver endpoint
	// Delay is the additional latency of the duplicate, or of the reordered packet.
	Delay time.Duration
}

var notByRunner = Evidence{Skipped: "only a MessageInjector can perform this fault"}

func (unreliableNet) Inject(s *Scope) (Evidence, error) { return notByRunner, nil }

func (singleMessage) Inject(s *Scope) (Evidence, error) { return notByRunner, nil }

// IsMessageFault reports whether a [MessageInjector] performs f, instead of [Run].
func IsMessageFault(f Fault) bool {
	_, isUnreliable := f.(unreliableNet)
	return isUnreliable || IsSingleMessage(f)
}

// IsSingleMessage reports whether f affects a single message.
func IsSingleMessage(f Fault) bool {
	_, ok := f.(singleMessage)
	return ok
}

// AffectsRandomMessages reports whether f is a fault of the family net that is given in percentages.
func AffectsRandomMessages(f Fault) bool {
	switch f := unwrapWhen(f).(type) {
	case unreliableNet:
		return true
	case netFault:
		return f.Loss+f.Duplicate+f.Reorder > 0
	}
	return false
}

// WithoutMessageFaults returns the entries that [Run] performs.
func (s Schedule) WithoutMessageFaults() Schedule {
	return xslices.Filter(s, func(e Entry) bool { return !IsMessageFault(e.Fault) })
}

// LateMessageMax returns the longest time by which a message fault of the plan can make a packet late.
func (p Plan) LateMessageMax() (late time.Duration) {
	for _, e := range slices.Concat(p.Start, p.Schedule) {
		switch f := e.Fault.(type) {
		case unreliableNet:
			late = max(late, f.Late)
		case singleMessage:
			late = max(late, f.Delay)
		}
	}
	return late
}

// Checks of liveness stay armed during an unreliableNet, and would accuse a correct system if it lost more.
const (
	// mildLossMax bounds the loss of an unreliableNet.
	mildLossMax = 5 * onePercent
	// startLossMax replaces that bound for the first startLossTime of a system's start.
	startLossMax  = 50 * onePercent
	startLossTime = 2 * time.Second
)

// misplaced returns the reason why an entry cannot be part of a stage of a plan, or "". step is the
// entry's world.FaultRecord.Step.
func (e Entry) misplaced(step int) string {
	isMessageFault := IsMessageFault(e.Fault)
	lossMax := mildLossMax
	if step == StartStep && e.At+e.For <= startLossTime {
		lossMax = startLossMax
	}
	switch unreliable, _ := e.Fault.(unreliableNet); {
	case step == StartStep && !isMessageFault:
		return "only net unreliable, lose, duplicate, reorder and delay can disturb the start"
	case step > 0 && isMessageFault:
		return "a step cannot have this fault: use net NODES loss(...), or move it above the first step"
	case unreliable.Loss > lossMax:
		return fmt.Sprintf("an unreliable network loses at most %v%% here: use net NODES loss(...) for more", lossMax)
	}
	return ""
}

// percentage is a share of packets, in hundredths of a percent.
type percentage uint64

const (
	onePercent percentage = 100
	allPackets            = 100 * onePercent
)

// String returns the number of percent, such as 0.25.
func (p percentage) String() string {
	return strconv.FormatFloat(float64(p)/float64(onePercent), 'f', -1, 64)
}

// percentagePattern matches the text of a percentage, or nothing.
var percentagePattern = regexp.MustCompile(`^(?:\d{1,3}(?:\.\d{1,2})?\b)?`)

// read parses the result of String.
func (p *percentage) read(s *scanner) bool {
	start := s.pos
	percent, err := strconv.ParseFloat(s.take(percentagePattern), 64)
	*p = percentage(math.Round(percent * float64(onePercent)))
	if err != nil || *p > allPackets {
		s.pos = start
		return s.recordExpected(start, "a percentage such as 0.25")
	}
	return true
}

// endpoint names one end of a link.
type endpoint struct {
	// Word is one of endpointWords.
	Word string
	// N is the ID of a store or another node, the position of a PD member from 1, or the index of a client.
	N uint64
}

// endpointWords lists the words of endpoints. The last is for the nodes that a target does not list, such
// as the one from which the nemesis sends its commands.
var endpointWords = []string{"store", "pd", "client", "node"}

// endpointOf returns the name of a node.
func endpointOf(t target.Target, id world.NodeID) endpoint {
	if slices.Contains(storesOf(t), id) {
		return endpoint{Word: "store", N: uint64(id)}
	}
	if i := slices.Index(pdsOf(t), id); i >= 0 {
		return endpoint{Word: "pd", N: uint64(i + 1)}
	}
	if i := slices.Index(clientsOf(t), id); i >= 0 {
		return endpoint{Word: "client", N: uint64(i)}
	}
	return endpoint{Word: "node", N: uint64(id)}
}

// String returns the endpoint in schedule syntax.
func (e endpoint) String() string { return fmt.Sprintf("%s(%d)", e.Word, e.N) }

// name returns the name of the endpoint's node. t may be nil.
func (e endpoint) name(t target.Target) string {
	if e.Word == "store" {
		return storeName(t, e.N)
	}
	if t != nil {
		for _, n := range t.Nodes() {
			if endpointOf(t, n.ID) == e {
				return NameOf(t, n.ID)
			}
		}
	}
	return fmt.Sprint(e.Word, " ", e.N)
}

// read parses the result of String.
func (e *endpoint) read(s *scanner) bool {
	i := s.oneOf(endpointWords)
	if i < 0 {
		return false
	}
	e.Word = endpointWords[i]
	return s.argument(&e.N, ordinalRange)
}

// unreliableStream separates the random numbers of WithUnreliableNetwork from others of the same seed.
const unreliableStream = 0x6e6574

// usualNetwork is a data center network with occasional losses.
var usualNetwork = unreliableNet{
	Loss:      onePercent / 10,
	Duplicate: onePercent / 10,
	Reorder:   onePercent,
	Late:      time.Millisecond,
}

const (
	// One in poorNetworkOdds runs has a network with the following bounds instead.
	poorNetworkOdds  = 3
	poorDuplicateMax = 5 * onePercent
	poorReorderMax   = 20 * onePercent
	// poorLateMax lets a duplicate arrive after an election or a snapshot. A run halves it up to
	// poorLateHalvingsMax times.
	poorLateMax         = 4 * time.Second
	poorLateHalvingsMax = 8
	// One in lossyStartOdds runs loses up to startLossMax of the messages at the start.
	lossyStartOdds = 4
)

// WithUnreliableNetwork returns a generated plan with an unreliable network for its whole chaos phase, and
// perhaps for the start of the system. It returns p itself unless net/link is selected and the target
// has [target.Simulator]. The choices depend only on the seed, so the other faults are the same without them.
func (p Plan) WithUnreliableNetwork(seed uint64, selection Selection, duration time.Duration, opts Options) Plan {
	if !selection.permits(usualNetwork) || !opts.supports(needInterception) || duration <= 0 {
		return p
	}
	rng := rand.New(rand.NewPCG(seed, unreliableStream))
	network := usualNetwork
	if xrand.OneIn(rng, poorNetworkOdds) {
		network = unreliableNet{
			Loss:      xrand.Between(rng, 0, mildLossMax),
			Duplicate: xrand.Between(rng, 0, poorDuplicateMax),
			Reorder:   xrand.Between(rng, 0, poorReorderMax),
			Late:      poorLateMax >> xrand.Between(rng, 0, poorLateHalvingsMax),
		}
	}
	p.Schedule = append(Schedule{{For: duration, Fault: network}}, p.Schedule...)

	if opts.LossyStart && xrand.OneIn(rng, lossyStartOdds) {
		network.Loss = max(network.Loss, xrand.Between(rng, 0, startLossMax))
	}
	if opts.LossyStart {
		p.Start = Schedule{{For: startLossTime, Fault: network}}
	}
	return p
}
