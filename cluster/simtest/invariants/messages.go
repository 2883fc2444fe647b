package invariants

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/phrase"
	"ordeal/raft"
	"ordeal/world"
)

// A receiver acts on a message even if its sender loses power right after sending it. The state on
// which a message rests must therefore be durable when the message leaves. The simulator reports
// that time, and disks.go knows what is durable, so the check needs no crash.
//
// Tables in messages_raft.go, messages_store.go and messages_pd.go have a rule for every kind of
// message, and a test fails if a kind has none. A violation names its rule, as in Raft.MsgVote. The
// rules of AdminRequest describe the successful responses to those requests. The rules use these
// terms:
//
//   - State is on the sender's disk, unless the rule names a majority.
//   - PD's state is "committed" once a member has applied it, which requires that its entry is
//     durable on a majority.
//   - "The log at the time of the call" is PD's log up to the last entry of the turn that handled a
//     client's call. It must be durable on a majority. Stores send one-way messages instead of calls,
//     so only the rest of such a rule applies to them.
//
// The check cannot tell whether a rule is right, so an exemption needs a review. Two simpler checks
// do not work. Forbidding all messages while a write is unsynced would accuse correct leaders,
// which send entries in parallel with their own sync. Loading a copy of the disk for each message
// would cost far more than the run.

var checkSentEarly = newCheck("message sent before its state was durable",
	"A store or a PD member sends a message only once the state on which it rests would survive a power loss.")

// messageRule covers some fields of a message, or some types of Raft messages. Exactly one of
// restsOn, exempt and nested is set.
type messageRule struct {
	// kinds lists the names of the fields or types.
	kinds []string
	// restsOn names the state that must be durable.
	restsOn string
	// exempt explains why no state has to be durable.
	exempt string
	// nested has the rules for the content of a field that only wraps other messages.
	nested *messageTable
	// check verifies restsOn for a field. With nested, it is set if the content needs more than a
	// call of checkFields.
	check func(m *sentMessage, f codec.Field)
}

// messageTable has the rules for all fields of a message, or for all values of an enum.
type messageTable struct {
	// name is the name of the message or the enum.
	name string
	// kinds lists the names of all its fields or values, by number. Unused numbers have "".
	kinds []string
	rules []messageRule
	// checked holds the rule for each element of kinds, or nil if no rule needs a check.
	checked []*messageRule
}

// newMessageTable returns the table for the fields of m.
func newMessageTable(m proto.Message, rules []messageRule) *messageTable {
	descriptor := m.ProtoReflect().Descriptor()
	t := &messageTable{name: string(descriptor.Name()), rules: rules}
	for i := range descriptor.Fields().Len() {
		f := descriptor.Fields().Get(i)
		t.addKind(int(f.Number()), f.Name())
	}
	return t
}

// addKind declares a field or a value, and looks up its rule.
func (t *messageTable) addKind(number int, name protoreflect.Name) {
	for len(t.kinds) <= number {
		t.kinds = append(t.kinds, "")
		t.checked = append(t.checked, nil)
	}
	t.kinds[number] = string(name)
	for i := range t.rules {
		if t.rules[i].exempt == "" && slices.Contains(t.rules[i].kinds, string(name)) {
			t.checked[number] = &t.rules[i]
		}
	}
}

// needsCheck reports whether a field or type has a rule that does not exempt it.
func (t *messageTable) needsCheck(number uint64) bool {
	return number < uint64(len(t.checked)) && t.checked[number] != nil
}

// fieldNumber returns the number of a field of m. It panics if m has no such field.
func fieldNumber(m proto.Message, name protoreflect.Name) uint64 {
	return uint64(m.ProtoReflect().Descriptor().Fields().ByName(name).Number())
}

// tablesByFormat holds the table for each format that nodes send.
var tablesByFormat = [...]*messageTable{
	event.FormatStorePacket: storePacketRules,
	event.FormatResponse:    responseRules,
	event.FormatPDRequest:   pdRequestRules,
	event.FormatPDResponse:  pdResponseRules,
}

// handledCall describes a call that awaits its response.
type handledCall struct {
	store world.NodeID
	// request is the encoded request.
	request []byte
	// lastIndex is the end of a PD member's log after the turn in which it received the call.
	lastIndex uint64
	// membersVersion is the version of its durable list of members at that time. A newer list may
	// have been written after the response, in the same turn.
	membersVersion uint64
}

// sentMessage is the message that is being checked. Rules read its encoding, and decode only the
// parts that they need.
type sentMessage struct {
	event.MessageDeparted
	ob *Observer
	// pd is the state that PD's members have applied. It is empty in the observer of the stores.
	pd appliedPDState
	// call is the call that the message responds to. It is zero for a one-way message, and for a
	// call to a store other than an admin call.
	call handledCall

	// table and number identify the field or type whose rule is running.
	table  *messageTable
	number uint64
	// enclosing is the encoding of the message that has this field.
	enclosing []byte
	// region and raft describe the Raft message, in a rule of raftRules.
	region uint64
	raft   raft.Summary
	// admin is the response, in a rule of adminRules.
	admin *ordealpb.AdminResponse
}

func init() { register(watchMessages) }

// watchMessages checks each message that leaves a node. It needs [Observer.WatchDisks].
func watchMessages(ob *Observer) {
	m := &sentMessage{ob: ob}
	calls := map[world.CallID]handledCall{}
	event.On(&ob.KeyWritten, m.pd.onKeyWritten)
	event.On(&ob.RequestHandled, func(e event.RequestHandled) {
		switch {
		case e.Format == event.FormatPDRequest:
			calls[e.Call] = handledCall{
				store:          e.Store,
				request:        bytes.Clone(e.Payload),
				lastIndex:      ob.replicaOnDisk(e.Store, pdGroup).latest().lastIndex(),
				membersVersion: ob.nodeOnDisk(e.Store).durable.membersVersion,
			}
		case codec.FindField(e.Payload, adminRequestField).Content != nil:
			calls[e.Call] = handledCall{store: e.Store, request: bytes.Clone(e.Payload)}
		}
	})
	event.On(&ob.DiskRecovered, func(e event.DiskRecovered) {
		maps.DeleteFunc(calls, func(_ world.CallID, c handledCall) bool { return c.store == e.Store })
	})
	event.On(&ob.MessageDeparted, func(e event.MessageDeparted) {
		m.MessageDeparted = e
		m.call = handledCall{}
		if e.Call != 0 {
			m.call = calls[e.Call]
			delete(calls, e.Call)
		}
		if ob.watchesDisks() {
			m.checkFields(tablesByFormat[e.Format], e.Payload)
		}
	})
}

// checkFields applies a table to each field of an encoded message.
func (m *sentMessage) checkFields(t *messageTable, data []byte) {
	for d := codec.NewDecoder(data); d.More(); {
		number, value, content := d.AnyField()
		if t.needsCheck(number) {
			m.enclosing = data
			m.applyRule(t, number, codec.Field{Value: value, Content: content})
		}
	}
}

// applyRule applies the rule of a field or type that needs a check.
func (m *sentMessage) applyRule(t *messageTable, number uint64, f codec.Field) {
	rule := t.checked[number]
	if rule.check == nil {
		m.checkFields(rule.nested, f.Content)
		return
	}
	if rule.nested == nil {
		m.ob.countCheck(checkSentEarly)
	}
	m.table = t
	m.number = number
	rule.check(m, f)
}

// fail reports a violation of the running rule. durable describes the durable state, and needed the
// state on which the message rests.
func (m *sentMessage) fail(durable, needed phrase.Text) {
	kind := fmt.Sprintf("%s.%s", m.table.name, m.table.kinds[m.number])
	m.ob.fail(checkSentEarly,
		untimedEvent("%s", durable),
		m.ob.eventNow("%s sent %s, which rests on %s", phrase.Store(m.Store), kind, needed))
}

// replica returns the versions of a region's state on the sender's disk.
func (m *sentMessage) replica(region uint64) *versions[diskReplica] {
	return m.ob.replicaOnDisk(m.Store, region)
}

// node returns the sender's durable state.
func (m *sentMessage) node() *diskNode { return &m.ob.nodeOnDisk(m.Store).durable }

// regionWithMajority returns the model of a region, or nil if its majorities are unknown. They are
// unknown after a disaster, which leaves groups without their majorities.
func (m *sentMessage) regionWithMajority(id uint64) *regionModel {
	r := m.ob.regions[id]
	if r == nil || len(r.members.keys) == 0 || m.ob.mayHaveLostHistory() {
		return nil
	}
	return r
}

// requireMajority checks that a region's log is durable on a majority up to index. The initial
// index is exempt: it stands for the split, bootstrap or recovery that has created the region,
// which a store repeats if it has lost the result.
func (m *sentMessage) requireMajority(region, index uint64) {
	if index <= raft.InitialIndex {
		return
	}
	r := m.regionWithMajority(region)
	if r == nil || index <= r.majorityIndex {
		return
	}
	if have, need := m.ob.countDurableCopies(r, index); have < need {
		m.fail(phrase.Format("the log of %s was synced on %s", phrase.Region(region), describeDurableLogs(r)),
			phrase.Format("entry %d on %d disks", index, need))
	}
}
