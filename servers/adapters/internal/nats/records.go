package nats

import (
	"reflect"
	"slices"

	"ordeal/servers"
)

// streamRecord holds what the generator has requested of a stream. A request counts from before it
// is sent, because it may take effect without a response. Names are never reused.
type streamRecord struct {
	// name is also the first token of the stream's subjects. It never changes.
	name string
	// number orders the streams by age.
	number int
	// sizeMin is the size in bytes that the payload of every generated message exceeds.
	sizeMin int
	// sizeBits bounds the payloads, which have at most sizeMin + 1<<sizeBits bytes.
	sizeBits int
	// config is the first configuration, or the last that was acknowledged. It is never modified.
	config object
	// had holds the names of the fields of all requested configurations.
	had map[string]bool
	// consumers lists the consumers in use.
	consumers []*consumerRecord
	// ledger holds the messages that responses have revealed.
	ledger ledger

	// created is set once the creation was acknowledged.
	created bool
	// quiet is set if a quiet turn has added the stream, which no fault can therefore have damaged.
	quiet bool
	// retired is set once the stream is no longer in use, and may have been deleted.
	retired bool
	// unchecked is set once a request has given up the stream's guarantees.
	unchecked bool
	// thin is set once the stream or a consumer may have had fewer replicas than the streams of
	// the workloads.
	thin bool
	// lossy is set once the stream may have removed any message.
	lossy bool
	// raced is set once correct replicas may hold different messages. Configurations and messages
	// travel in separate Raft logs, so each replica applies an update at another message. With the
	// retention policy "interest", the same holds for any change of a consumer.
	raced bool
	// repeats is set if the stream may rightly hold two copies of a message. A source may start over
	// after an update, and a mirror keeps a first copy that its origin has removed and copied again.
	repeats bool
}

// consumerRecord holds what the generator has requested of a consumer.
type consumerRecord struct {
	// name never changes.
	name string
	// config is the first configuration, or the last that was acknowledged. It is never modified.
	config object
	// pin is the ID with which the consumer has last pinned a client, or "".
	pin string
	// settled is set once Restore has updated the consumer.
	settled bool
}

// noteConfig records that a configuration is about to be requested. replicas is the replication
// factor of the workloads.
func (s *streamRecord) noteConfig(config object, replicas int) {
	for _, f := range streamFields {
		if config[f.name] != nil {
			s.had[f.name] = true
			s.lossy = s.lossy || f.removes
		}
		if !f.neutral && !reflect.DeepEqual(config[f.name], s.config[f.name]) {
			s.raced = true
			s.repeats = s.repeats || f.name == "sources"
		}
	}
	s.repeats = s.repeats || config["mirror"] != nil
	s.thin = s.thin || config["num_replicas"] != replicas
	s.raced = s.raced || config["retention"] == "interest"
	// A mirror drops its messages if it falls behind the first message of its origin.
	s.lossy = s.lossy || removesOnAck(config) || config["mirror"] != nil
}

// removesOnAck reports whether acknowledgments remove messages from a stream.
func removesOnAck(config object) bool {
	return config["retention"] == "interest" || config["retention"] == "workqueue"
}

// isFed reports whether the stream may have messages from other streams.
func (s *streamRecord) isFed() bool { return s.had["sources"] || s.had["mirror"] }

// live returns the streams in use. g.mu must be held.
func (g *generator) live() []*streamRecord {
	return slices.DeleteFunc(slices.Clone(g.streams), func(s *streamRecord) bool { return s.retired })
}

// isIntact reports whether a correct cluster still has all state of a stream. g.mu must be held.
func (g *generator) isIntact(s *streamRecord) bool {
	return !s.retired && !s.unchecked && survives(g.stores[0], isVolatile(s.config), s.thin)
}

// isUsable reports whether a stream is certain to have a quorum in a healed cluster. g.mu must be held.
func (g *generator) isUsable(s *streamRecord) bool {
	return g.isIntact(s) || (s.quiet && !s.unchecked && !s.thin && !isVolatile(s.config))
}

// isVolatile reports whether a restart may lose the state of a stream or a consumer.
func isVolatile(config object) bool {
	return config["storage"] == "memory" || config["persist_mode"] == "async" || config["mem_storage"] == true
}

// survives reports whether a generated stream or consumer must have survived the past of n's cluster.
// None must survive damage, because those faults wait only for the replicas of the workloads.
func survives(n *servers.Node, volatile, thin bool) bool {
	past := n.Past()
	mayBeLost := past.Damage ||
		(past.PowerLoss && acksUnsynced(n.Settings.Values)) ||
		(past.Restart && volatile) ||
		(past.Replacement && thin)
	return !mayBeLost
}
