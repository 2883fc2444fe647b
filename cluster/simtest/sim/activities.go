package sim

import (
	"bytes"
	"reflect"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/harness"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// ReportActivities calls report for each event on a bus that concerns a region, a request or the disk.
// It relies on the names of the events' fields, so a new event needs no change here.
func ReportActivities(bus *event.Bus, report func(harness.Activity)) {
	event.OnAll(bus, func(topic string, e reflect.Value) {
		a := harness.Activity{Name: topic}
		for i := range e.NumField() {
			describeField(&a, e.Type().Field(i).Name, e.Field(i).Interface())
		}
		switch e := e.Interface().(type) {
		case event.Measured:
			return // it only accompanies other events
		case event.DataBatched:
			a.Written = &world.KeyRange{Start: string(e.Keys.Start), End: string(e.Keys.End)}
		case event.RegionChanged, event.SnapshotApplied:
			a.ChangesRegion = true
		case event.RequestFailed:
			a.Refusal = errorName(e.Error)
		case event.PeerMessage:
			if m, ok := e.Raft.(*raft.Message); ok && topic == "MessageSent" {
				a.Name = m.GetType().String()
			}
		}
		if a.Region != 0 || a.Request != "" || a.Written != nil || e.Type() == reflect.TypeFor[event.BatchCommitted]() {
			report(a)
		}
	})
	reportProposals(bus, report)
}

// describeField adds a field of an event to its activity.
func describeField(a *harness.Activity, name string, value any) {
	switch v := value.(type) {
	case world.NodeID:
		if name == "Store" {
			a.Node = v
		}
	case uint64:
		if name == "Region" {
			a.Region = v
		}
	case []byte:
		if name == "Key" {
			a.Key = string(v)
		}
	case *ordealpb.Request:
		a.Request = string(wire.Marshal(v))
	case interface{ GetRegionId() uint64 }:
		a.Region = v.GetRegionId()
	case interface{ GetId() uint64 }:
		if name == "Region" {
			a.Region = v.GetId()
		}
	}
}

// errorName returns the kind of a region error, such as "not_leader", or else its message.
func errorName(err *errorpb.Error) string {
	m := err.ProtoReflect()
	for i := range m.Descriptor().Fields().Len() {
		if f := m.Descriptor().Fields().Get(i); f.Message() != nil && m.Has(f) {
			return string(f.Name())
		}
	}
	return err.GetMessage()
}

// reportProposals reports each write of a client when its store proposes an entry with it.
func reportProposals(bus *event.Bus, report func(harness.Activity)) {
	queued := map[world.NodeID][]*ordealpb.Request{}
	event.On(&bus.Configured, func(e event.Configured) { delete(queued, e.Store) })
	event.On(&bus.RequestStarted, func(e event.RequestStarted) {
		if !e.Read {
			queued[e.Store] = append(queued[e.Store], e.Request)
		}
	})
	event.On(&bus.RequestFailed, func(e event.RequestFailed) {
		queued[e.Store] = slices.DeleteFunc(queued[e.Store], func(r *ordealpb.Request) bool { return r == e.Request })
	})
	event.On(&bus.EntryProposed, func(e event.EntryProposed) {
		queued[e.Store] = slices.DeleteFunc(queued[e.Store], func(r *ordealpb.Request) bool {
			if wire.Context(r).GetRegionId() != e.Region || !carries(e.Payload.Data, r) {
				return false
			}
			request := string(wire.Marshal(r))
			report(harness.Activity{Node: e.Store, Name: "EntryProposed", Region: e.Region, Request: request, Did: "proposed"})
			return true
		})
	})
}

// carries reports whether an encoded command has the keys and the value of a request.
func carries(command []byte, r *ordealpb.Request) bool {
	call, ok := wire.Inner(r).(wire.Call)
	if !ok {
		return false
	}
	parts := keysOfCall(call)
	if write, ok := call.(interface{ GetValue() []byte }); ok {
		parts = append(slices.Clone(parts), write.GetValue())
	}
	isMissing := func(part []byte) bool {
		return len(part) > 0 && !bytes.Contains(command, protowire.AppendBytes(nil, part))
	}
	return !slices.ContainsFunc(parts, isMissing)
}
