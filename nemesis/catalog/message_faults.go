package catalog

import (
	"math"
	"regexp"
	"strconv"
	"time"

	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// Message faults are the forms of the family net that decide the fates of single packets. A
// nemesis.MessageInjector performs them instead of the runner, so no other fault can delay or heal them. They
// are mild enough for a system to make progress, and are recorded as world.Impairment.Mild.

// NeedInterception is the requirement of message faults.
var NeedInterception = fault.Requires[target.Simulator]("faults of single messages")

var messageForms = []fault.Form{
	{
		Text:      "net unreliable loss({Loss}) duplicate({Duplicate}) reorder({Reorder}) late({Late})",
		Prototype: UnreliableNet{},
		Traits:    fault.StandsAlone,
		Needs:     []fault.Requirement{NeedInterception},
		Written:   true,
		About: "drops, duplicates and reorders small percentages of the messages on all links, such as 0.25. A " +
			"duplicate arrives up to TIME late. The system must still make progress",
		Step: "makes all links unreliable[; drops {Loss}% of the messages][; duplicates {Duplicate}%, up to " +
			"{Late} late][; reorders {Reorder}%]",
	},
	singleMessageForm(LoseMessage, "net lose {Type} {Sender}->{Receiver}",
		"drops the next [message of a type](#single-messages) on a link. This form and the next three take "+
			"no duration",
		"drops the next {Type} from {Sender} to {Receiver}"),
	singleMessageForm(DuplicateMessage, "net duplicate {Type} {Sender}->{Receiver} after({Delay})",
		"delivers that message again, TIME later. Requests and replies are never duplicated",
		"delivers the next {Type} from {Sender} to {Receiver} twice[, {Delay} apart]"),
	singleMessageForm(ReorderMessage, "net reorder {Type} {Sender}->{Receiver}",
		"lets that message overtake others, and be overtaken, within the normal latency",
		"lets the next {Type} from {Sender} to {Receiver} arrive out of order"),
	singleMessageForm(ReorderMessage, "net delay {Type} {Sender}->{Receiver} by({Delay})",
		"delays that message by TIME, while later ones overtake it",
		"delays the next {Type} from {Sender} to {Receiver} by {Delay}"),
}

func singleMessageForm(action MessageAction, text, about, step string) fault.Form {
	return fault.Form{
		Text:      text,
		Prototype: SingleMessage{Action: action},
		Traits:    fault.Instantaneous | fault.StandsAlone,
		Needs:     []fault.Requirement{NeedInterception},
		Written:   true,
		About:     about,
		Step:      step,
	}
}

// UnreliableNet affects random packets on all links.
type UnreliableNet struct {
	Loss, Duplicate, Reorder Percentage
	// Late is the longest additional latency of a duplicate.
	Late time.Duration
}

// MessageAction is the fate of a SingleMessage.
type MessageAction uint8

// The fates of a single message.
const (
	LoseMessage MessageAction = iota + 1
	DuplicateMessage
	ReorderMessage
)

// SingleMessage affects the first packet on a link that is sent at or after the time of its entry, and
// that has a message of a type. The other messages of that packet share its fate.
type SingleMessage struct {
	Action MessageAction
	// Type is a result of target.Internals.MessageTypesOf, or a world.PacketKind.
	Type             string
	Sender, Receiver fault.Endpoint
	// Delay is the additional latency of the duplicate, or of the reordered packet.
	Delay time.Duration
}

var notByRunner = fault.Evidence{Skipped: "only a MessageInjector can perform this fault"}

// Inject implements fault.Fault.
func (UnreliableNet) Inject(s *fault.Scope) (fault.Evidence, error) { return notByRunner, nil }

// Inject implements fault.Fault.
func (SingleMessage) Inject(s *fault.Scope) (fault.Evidence, error) { return notByRunner, nil }

// IsMessageFault reports whether a nemesis.MessageInjector performs f, instead of the runner.
func IsMessageFault(f fault.Fault) bool {
	_, isUnreliable := f.(UnreliableNet)
	return isUnreliable || IsSingleMessage(f)
}

// IsSingleMessage reports whether f affects a single message.
func IsSingleMessage(f fault.Fault) bool {
	_, ok := f.(SingleMessage)
	return ok
}

// AffectsRandomMessages reports whether f is a fault of the family net that is given in percentages.
func AffectsRandomMessages(f fault.Fault) bool {
	switch f := fault.UnwrapWhen(f).(type) {
	case UnreliableNet:
		return true
	case Net:
		return f.Loss+f.Duplicate+f.Reorder > 0
	}
	return false
}

// Checks of liveness stay armed during an UnreliableNet, and would accuse a correct system if it lost more.
const (
	// MildLossMax bounds the loss of an UnreliableNet.
	MildLossMax = 5 * OnePercent
	// StartLossMax replaces that bound for the first StartLossTime of a system's start.
	StartLossMax  = 50 * OnePercent
	StartLossTime = 2 * time.Second
)

// Percentage is a share of packets, in hundredths of a percent.
type Percentage uint64

// The units of a Percentage.
const (
	OnePercent Percentage = 100
	AllPackets            = 100 * OnePercent
)

// String returns the number of percent, such as 0.25.
func (p Percentage) String() string {
	return strconv.FormatFloat(float64(p)/float64(OnePercent), 'f', -1, 64)
}

// percentagePattern matches the text of a percentage, or nothing.
var percentagePattern = regexp.MustCompile(`^(?:\d{1,3}(?:\.\d{1,2})?\b)?`)

// Read parses the result of String.
func (p *Percentage) Read(s *fault.Scanner) bool {
	start := s.Pos
	percent, err := strconv.ParseFloat(s.Take(percentagePattern), 64)
	*p = Percentage(math.Round(percent * float64(OnePercent)))
	if err != nil || *p > AllPackets {
		s.Pos = start
		return s.RecordExpected(start, "a percentage such as 0.25")
	}
	return true
}
