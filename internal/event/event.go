// Package event defines the typed events that nodes publish about their own activity. Invariants,
// the journal, metrics and reports all subscribe to them with [Topic.On] before the cluster starts.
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
type Topic[E any] struct{ subscribers []func(E) }

// On adds a subscriber. Subscribers are called synchronously on the publishing node's event loop,
// in the order in which they were added. f must not block or retain memory that the event points
// to.
func (t *Topic[E]) On(f func(E)) { t.subscribers = append(t.subscribers, f) }

// Publish delivers e to all subscribers.
func (t *Topic[E]) Publish(e E) {
	for _, f := range t.subscribers {
		f(e)
	}
}

// HasSubscribers reports whether the topic has subscribers. Publishers use it to skip building
// expensive events.
func (t *Topic[E]) HasSubscribers() bool { return len(t.subscribers) > 0 }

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

// anyTopic is implemented by a pointer to any Topic.
type anyTopic interface {
	onAny(wanted func() bool, f func(event any))
	count(n *uint64)
}

func (t *Topic[E]) count(n *uint64) { t.On(func(E) { *n++ }) }

func (t *Topic[E]) onAny(wanted func() bool, f func(event any)) {
	t.On(func(e E) {
		if wanted() {
			f(e)
		}
	})
}

// OnAll subscribes to all topics in the struct that topics points to, including those of its nested
// structs. For each event, it calls wanted and then, if that returns true, f.
func OnAll(topics any, wanted func() bool, f func(event any)) {
	if topic, ok := topics.(anyTopic); ok {
		topic.onAny(wanted, f)
		return
	}
	v := reflect.ValueOf(topics).Elem()
	for i := range v.NumField() {
		if field := v.Field(i); field.Kind() == reflect.Struct && field.CanInterface() {
			OnAll(field.Addr().Interface(), wanted, f)
		}
	}
}

// CountAll counts the events of all topics in the struct that topics points to, including those of its nested
// structs. For each topic, it calls counter with the name of its field, and increments the result for each
// event.
func CountAll(topics any, counter func(name string) *uint64) {
	v := reflect.ValueOf(topics).Elem()
	for i := range v.NumField() {
		field := v.Field(i)
		if field.Kind() != reflect.Struct || !field.CanInterface() {
			continue
		}
		if topic, ok := field.Addr().Interface().(anyTopic); ok {
			topic.count(counter(v.Type().Field(i).Name))
		} else {
			CountAll(field.Addr().Interface(), counter)
		}
	}
}
