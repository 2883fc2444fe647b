package txn

import (
	"fmt"
	"slices"
	"strings"
)

// Level is an isolation level. The zero value is StrictSerializable.
type Level uint8

// The isolation levels. The package documentation describes them.
const (
	StrictSerializable Level = iota
	StrongSessionSerializable
	Serializable
	StrongSnapshotIsolation
	StrongSessionSnapshotIsolation
	SnapshotIsolation
	Causal
	ReadAtomic
	ReadCommitted
	ReadUncommitted
	// levels is the number of levels. No level implies an earlier one, which strongest relies on.
	levels
)

// levelNames holds the name of each level, as used in flags and reports.
var levelNames = [levels]string{
	StrictSerializable:             "strict-serializable",
	StrongSessionSerializable:      "strong-session-serializable",
	Serializable:                   "serializable",
	StrongSnapshotIsolation:        "strong-snapshot-isolation",
	StrongSessionSnapshotIsolation: "strong-session-snapshot-isolation",
	SnapshotIsolation:              "snapshot-isolation",
	Causal:                         "causal",
	ReadAtomic:                     "read-atomic",
	ReadCommitted:                  "read-committed",
	ReadUncommitted:                "read-uncommitted",
}

// String returns the name of the level, as accepted by [ParseLevel].
func (l Level) String() string { return levelNames[l] }

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// LevelNames returns the names of all levels, strongest first, for use in messages.
func LevelNames() string {
	last := len(levelNames) - 1
	return strings.Join(levelNames[:last], ", ") + " or " + levelNames[last]
}

// ParseLevel returns the level with the given name, or an error that lists the valid names.
func ParseLevel(name string) (Level, error) {
	if l := slices.Index(levelNames[:], name); l >= 0 {
		return Level(l), nil
	}
	return 0, fmt.Errorf("unknown isolation level; want %s", LevelNames())
}

// weaker lists, for each level, the next weaker levels.
var weaker = [levels][]Level{
	StrictSerializable:             {StrongSessionSerializable, StrongSnapshotIsolation},
	StrongSessionSerializable:      {Serializable, StrongSessionSnapshotIsolation},
	Serializable:                   {SnapshotIsolation},
	StrongSnapshotIsolation:        {StrongSessionSnapshotIsolation},
	StrongSessionSnapshotIsolation: {SnapshotIsolation, Causal},
	SnapshotIsolation:              {ReadAtomic},
	Causal:                         {ReadAtomic},
	ReadAtomic:                     {ReadCommitted},
	ReadCommitted:                  {ReadUncommitted},
}

// Implies reports whether every history that satisfies l also satisfies o.
func (l Level) Implies(o Level) bool {
	return l == o || slices.ContainsFunc(weaker[l], func(w Level) bool { return w.Implies(o) })
}

// RealTime reports whether the level requires a transaction to observe those that ended before it
// began, so that checking it requires the start and end times of transactions.
func (l Level) RealTime() bool { return l == StrictSerializable || l == StrongSnapshotIsolation }

// requiresSessionOrder reports whether the level requires a transaction to observe its client's
// earlier transactions.
func (l Level) requiresSessionOrder() bool {
	return l == StrongSessionSerializable || l == StrongSessionSnapshotIsolation || l == Causal
}

// usesSnapshots reports whether a transaction may read at one time and commit at a later one.
func (l Level) usesSnapshots() bool {
	return l == StrongSnapshotIsolation || l == StrongSessionSnapshotIsolation || l == SnapshotIsolation
}

// strongest returns the strongest of the levels that match.
func strongest(match func(Level) bool) (all []Level) {
	for l := range levels {
		if match(l) && !slices.ContainsFunc(all, func(s Level) bool { return s.Implies(l) }) {
			all = append(all, l)
		}
	}
	return all
}
