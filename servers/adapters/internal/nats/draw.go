package nats

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/apigen"
	"ordeal/internal/xrand"
	"ordeal/servers"
)

// draw chooses the parameters of one operation. Its methods require the generator's lock.
type draw struct {
	*generator
	servers.Turn
	// stream is the stream of the operation, or nil if there is none.
	stream *streamRecord
	// consumer is one of the stream's consumers, or nil if it has none.
	consumer *consumerRecord
}

// uses reports whether the run uses the field, header or call with the given name. Each run uses
// half of them, so that features which suppress each other also occur alone (swarm testing).
func (g *generator) uses(name string) bool { return g.swarm.OneIn(2, name) }

// amount returns a number from 1 to 1<<bits. Each order of magnitude is about equally likely.
func (d *draw) amount(bits int) int { return 1 + d.Rand.IntN(2<<d.Rand.IntN(bits)) }

// schema returns the fields that the run uses and the servers know.
func (d *draw) schema(fields []field) (all []apigen.Field) {
	for _, f := range fields {
		if f.since > d.minor || !(f.common || d.uses(f.name)) || (d.strict && f.removes) {
			continue
		}
		presence := apigen.Occasional
		if f.common {
			presence = apigen.Common
		}
		all = append(all, apigen.Field{Name: f.name, Presence: presence, Draw: func() any { return f.value(d) }})
	}
	return all
}

// generate returns an object with some of the fields.
func (d *draw) generate(fields []field) object { return apigen.FillObject(d.Rand, d.schema(fields)) }

// mutate returns a copy of old in which a few fields are changed, added or removed.
func (d *draw) mutate(old object, fields []field) object {
	mutable := slices.DeleteFunc(slices.Clone(fields), func(f field) bool { return f.fixed })
	return apigen.MutateObject(d.Rand, old, d.schema(mutable))
}

// leaves holds the subjects of a generated stream, without the first token, which is its name.
var leaves = []string{"a.x", "a.y", "b.x", "b.y", "c.x", "c.y"}

// subject returns a subject of the stream.
func (d *draw) subject() any { return d.stream.name + "." + xrand.Pick(d.Rand, leaves...) }

// filter returns a subject or a pattern. A pattern also matches messages from other streams.
func filter(d *draw) any {
	return xrand.Pick[any](d.Rand, d.subject(), d.subject(), "*.a.*", "*.b.>", "*.*.x", "*.c.y", d.stream.name+".>", ">")
}

// filters returns several filters that do not overlap.
func (d *draw) filters() any {
	first := xrand.Pick(d.Rand, "*.a.*", "*.a.x", d.stream.name+".a.y")
	return []string{first, xrand.Pick(d.Rand, "*.b.>", "*.c.x", d.stream.name+".b.y")}
}

// sequence returns a sequence of the stream, most often a recent one. It may be just after the end.
func sequence(d *draw) any { return max(1, int(d.stream.ledger.last)+2-d.amount(8)) }

// pastTime returns a time in the last seconds.
func (d *draw) pastTime() any { return time.Now().UTC().Add(-duration(d).(time.Duration)) }

// futureTime returns a time in the next seconds.
func (d *draw) futureTime() any { return time.Now().UTC().Add(duration(d).(time.Duration)) }

// retention returns a retention policy.
func (d *draw) retention() any {
	if d.strict {
		return "limits"
	}
	return xrand.Pick(d.Rand, "limits", "interest", "interest", "workqueue")
}

// replicaCount returns a replication factor. Some runs use only that of the workloads. A stream
// with one replica has no Raft log, and runs other code for most calls.
func (d *draw) replicaCount() any {
	if !d.uses("num_replicas") {
		return nil
	}
	return xrand.Pick(d.Rand, 1, 1, d.replicas, 1+d.Rand.IntN(d.replicas))
}

// source returns a reference to an older stream, which rules out cycles, or nil if there is none.
func (d *draw) source() object {
	older := slices.DeleteFunc(d.live(), func(s *streamRecord) bool { return s.number >= d.stream.number })
	if len(older) == 0 {
		return nil
	}
	origin := *d
	origin.stream = xrand.Pick(d.Rand, older...)
	source := xrand.Pick(d.Rand,
		object{},
		object{},
		object{"filter_subject": filter(&origin)},
		object{"opt_start_seq": sequence(&origin)},
		object{"opt_start_time": origin.pastTime()},
		object{"subject_transforms": []any{origin.transform(), object{"src": "*.c.*", "dest": ""}}},
	)
	source["name"] = origin.stream.name
	return source
}

// mirror returns the stream to mirror, or most often nil, because a mirror excludes much else.
func (d *draw) mirror() any {
	if source := d.source(); source != nil && d.uses("mirror") && xrand.OneIn(d.Rand, 2) {
		return source
	}
	return nil
}

// sources returns up to two streams from which to copy messages.
func (d *draw) sources() any {
	first := d.source()
	if first == nil || xrand.OneIn(d.Rand, 3) {
		return nil
	}
	if second := d.source(); second["name"] != first["name"] {
		return []object{first, second}
	}
	return []object{first}
}

// transform returns a mapping from some subjects of the stream to others.
func (d *draw) transform() any {
	return object{
		"src":  d.stream.name + ".a.*",
		"dest": d.stream.name + xrand.Pick(d.Rand, ".b", ".c") + ".{{wildcard(1)}}",
	}
}

// republish returns a mapping to subjects that no stream captures.
func (d *draw) republish() any {
	return object{"src": ">", "dest": "republished.>", "headers_only": xrand.OneIn(d.Rand, 2)}
}

// deliverSubject returns a new subject for a push consumer.
func (d *draw) deliverSubject() any { return fmt.Sprint("push.", d.nextNumber()) }
