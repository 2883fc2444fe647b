package checker

import "fmt"

// The types in this file describe the operations of a store with revisions, such as etcd.

// Feed holds the arguments and results of a [Commit] or a [Notify] operation.
type Feed struct {
	// Writes is the request of a commit. Only the Span, Value and Deleted of each write are set.
	Writes []Change `json:"writes,omitempty"`
	// Watch is the watch that received the notification.
	Watch Watch `json:"watch,omitzero"`
	// For a commit, Notification has only Events: the changes that the commit made.
	Notification
}

// Span is the key Key if End is empty, and the range [Key, End) otherwise.
type Span struct {
	Key string `json:"key"`
	End string `json:"end,omitempty"`
}

// Unbounded is the End of a Span that has no upper bound.
const Unbounded = "\x00"

// Contains reports whether key is in s.
func (s Span) Contains(key string) bool {
	return key == s.Key || (key > s.Key && (key < s.End || s.End == Unbounded))
}

// String formats the key or the range.
func (s Span) String() string {
	if s.End == "" {
		return KeyName(s.Key)
	}
	return fmt.Sprintf("[%s, %s)", KeyName(s.Key), KeyName(s.End))
}

// Change is a put or a delete in a store with revisions. Only a requested delete can have a range.
type Change struct {
	Span
	Value string `json:"value,omitempty"`
	// Deleted is set for a delete, which has no Value.
	Deleted bool `json:"deleted,omitempty"`
	// Revision is the revision at which the change took effect. It is 0 in a request.
	Revision int64 `json:"revision,omitempty"`
	// Created is the revision that created the key. It is 0 for a delete.
	Created int64 `json:"create_revision,omitempty"`
	// Version is the number of puts since the key was created, including the first. It is 0 for a
	// delete.
	Version int64 `json:"version,omitempty"`
	// Prev is the put that the change replaced. It is nil if there was none or it is not reported.
	Prev *Change `json:"prev,omitempty"`
}

// String formats the change: `put x = "7" at revision 12`.
func (c Change) String() string {
	text := fmt.Sprintf("put %s = %s", c.Span, quote(c.Value))
	if c.Deleted {
		text = "delete " + c.Span.String()
	}
	if c.Revision != 0 {
		text += fmt.Sprintf(" at revision %d", c.Revision)
	}
	return text
}

// Watch is a request for the changes of a span.
type Watch struct {
	// ID is positive, and unique among the watches of a client.
	ID int64 `json:"id"`
	Span
	// From is the first revision to deliver, or 0 to start when the watch is created.
	From int64 `json:"from,omitempty"`
	// NoPuts omits the events of puts.
	NoPuts bool `json:"no_puts,omitempty"`
	// NoDeletes omits the events of deletes.
	NoDeletes bool `json:"no_deletes,omitempty"`
	// Prev requests Change.Prev in each event.
	Prev bool `json:"prev,omitempty"`
	// Progress requests periodic progress notifications.
	Progress bool `json:"progress,omitempty"`
	// Fragment allows the server to send a large response in parts, which the client joins.
	Fragment bool `json:"fragment,omitempty"`
	// Versions specifies how much of the versions of the events was recorded.
	Versions RecordedVersions `json:"versions,omitempty"`
}

// RecordedVersions describes the fields Version and Created in the events of a watch. Unless it is
// AllVersions, Created is 0, and so is the Version of a previous value if it is unknown.
type RecordedVersions string

// The forms of recorded versions.
const (
	// AllVersions means that both fields are as the store has reported them.
	AllVersions RecordedVersions = ""
	// CreationsOnly means that Version is 1 in an event that has created its key, and 0 in the
	// others.
	CreationsOnly RecordedVersions = "creations"
	// NoVersions means that Version is 0 in all events.
	NoVersions RecordedVersions = "none"
)

// Matches reports whether c is in the span of w and passes its filters.
func (w Watch) Matches(c Change) bool {
	if c.Deleted {
		return w.Contains(c.Key) && !w.NoDeletes
	}
	return w.Contains(c.Key) && !w.NoPuts
}

// Notification is one response to a watch.
type Notification struct {
	// Started is set in the first response of a watch.
	Started bool `json:"started,omitempty"`
	// Canceled is set in the last response of a watch.
	Canceled bool `json:"canceled,omitempty"`
	// Compacted is the oldest revision that the store retains, if that is why it canceled the
	// watch.
	Compacted int64 `json:"compacted,omitempty"`
	// Revision is the revision of the store.
	Revision int64 `json:"revision,omitempty"`
	// Events holds the changes that the response delivers, in the order of their delivery.
	Events []Change `json:"events,omitempty"`
}

// IsProgress reports whether n states that all events up to n.Revision have been delivered.
func (n *Notification) IsProgress() bool { return !n.Started && !n.Canceled && len(n.Events) == 0 }

// changesShown is the maximum number of changes in the description of an operation.
const changesShown = 3

// describe formats the request and the response of an operation of the given kind.
func (f *Feed) describe(kind OpKind) (call, response string) {
	call = fmt.Sprintf("watch %d of %s from revision %d", f.Watch.ID, f.Watch.Span, f.Watch.From)
	switch {
	case kind == Commit:
		call = "commit {" + formatFirst(f.Writes, changesShown, ", ", Change.String) + "}"
	case f.Compacted != 0:
		return call, fmt.Sprint("compacted at revision ", f.Compacted)
	case f.Canceled:
		return call, "canceled"
	case f.Started:
		return call, fmt.Sprint("started at revision ", f.Revision)
	case f.IsProgress():
		return call, fmt.Sprint("progress at revision ", f.Revision)
	}
	return call, "{" + formatFirst(f.Events, changesShown, ", ", Change.String) + "}"
}

// Detail holds the fields of a request and its response that only a store with revisions has. Only
// package checker/revision can check a history with details.
type Detail struct {
	// Batch identifies the writes of one client that take effect together or not at all.
	Batch int `json:"batch,omitempty"`
	// AsOf is the revision of the state that a read returned, unless that is Op.Revision.
	AsOf int64 `json:"as_of,omitempty"`
	// Local is set if the node chose the revision AsOf.
	Local bool `json:"local,omitempty"`
	// Future is set if the node refused the revision AsOf as not yet reached.
	Future bool `json:"future,omitempty"`
	// KeysOnly is set if a read requested no values.
	KeysOnly bool `json:"keys_only,omitempty"`
	// CountOnly is set if a read requested no keys.
	CountOnly bool `json:"count_only,omitempty"`
	// Seen holds the revision and version of each key that a read returned.
	Seen []Condition `json:"seen,omitempty"`
	// Count is the number of keys in the range of a scan, ignoring its limit, or nil.
	Count *int64 `json:"count,omitempty"`
	// If is the condition of a Compare operation.
	If *Condition `json:"if,omitempty"`
	// Lease is the lease of a put. A delete with a lease only removes a key that has that lease.
	Lease int64 `json:"lease,omitempty"`
}

// Condition requires that a key has had Version puts since its creation or, if Version is 0, that
// its last change was at revision Modified. An absent key has 0 for both.
type Condition struct {
	Modified int64 `json:"modified,omitempty"`
	Version  int64 `json:"version,omitempty"`
}
