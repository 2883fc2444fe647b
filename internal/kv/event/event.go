// Package event defines the typed events that nodes publish about their own activity. Invariants,
// the journal, metrics and reports all subscribe to them with [On] before the cluster starts.
//
// # Fields
//
// Fields of the same name mean the same in all events, and have no comment of their own:
//
//   - Store is the node that published the event: a store or, on PD's bus, a PD member.
//   - Region is the region concerned, either as its ID or as its metadata.
//   - Index is a position in the Raft log of that region.
//   - Term is a Raft term of that region.
package event

import "reflect"

// Topic delivers events of one type to its subscribers. The zero value has no subscribers, and
// publishing to it is nearly free.
//
// Topic must not have methods. The compiler would instantiate each method for each of the hundred
// topics, in every package that can reach a [Bus]. It instantiates a function only where it is called.
// The fields are exported only because [OnAll] and [CountAll] set them by reflection.
type Topic[E any] struct {
	// Subscribers are called for each event, in this order.
	Subscribers []func(E)
	// Count is incremented for each event, unless it is nil.
	Count *uint64
}

// On adds a subscriber to t. Subscribers are called synchronously on the publishing node's event
// loop, in the order in which they were added. f must not block or retain memory that the event
// points to.
func On[E any](t *Topic[E], f func(E)) { t.Subscribers = append(t.Subscribers, f) }

// Publish delivers e to all subscribers of t.
func Publish[E any](t *Topic[E], e E) {
	if t.Count != nil {
		*t.Count++
	}
	for _, f := range t.Subscribers {
		f(e)
	}
}

// HasSubscribers reports whether the events of t are received or counted. Publishers use it to skip
// building expensive events.
func HasSubscribers[E any](t *Topic[E]) bool { return len(t.Subscribers) > 0 || t.Count != nil }

// Bus holds the topics of all stores, or of all PD members. PD's Raft group publishes the same
// events as a region's.
type Bus struct {
	StoreTopics
	GroupTopics
	DataTopics
	RegionTopics
	DecisionTopics
	MachineTopics
}

// CountAll counts the events of all topics in the struct that topics points to, including those of
// its nested structs. For each topic, it calls counter with the name of its field, and increments the
// result for each event. It panics if a topic is already being counted.
func CountAll(topics any, counter func(name string) *uint64) {
	eachTopic(reflect.ValueOf(topics).Elem(), func(name string, topic reflect.Value) {
		count := topic.FieldByName("Count")
		if !count.IsNil() {
			panic("event: topic " + name + " is already being counted")
		}
		count.Set(reflect.ValueOf(counter(name)))
	})
}

// OnAll subscribes f to all topics of a bus. f receives the name of the topic's field, and the event. It is
// much slower than [On].
func OnAll(bus *Bus, f func(topic string, e reflect.Value)) {
	eachTopic(reflect.ValueOf(bus).Elem(), func(name string, topic reflect.Value) {
		subscribers := topic.FieldByName("Subscribers")
		subscriber := reflect.MakeFunc(subscribers.Type().Elem(), func(args []reflect.Value) []reflect.Value {
			f(name, args[0])
			return nil
		})
		subscribers.Set(reflect.Append(subscribers, subscriber))
	})
}

// eachTopic calls f for each exported topic in the struct v, including those of its nested structs.
func eachTopic(v reflect.Value, f func(name string, topic reflect.Value)) {
	for field, value := range v.Fields() {
		if value.Kind() != reflect.Struct || !field.IsExported() {
			continue
		}
		if value.FieldByName("Subscribers").IsValid() {
			f(field.Name, value)
		} else {
			eachTopic(value, f)
		}
	}
}
