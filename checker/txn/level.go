package txn

import (
	"fmt"
	"slices"
	"strings"
)

// Level is a level of isolation: which orders of transactions explain what they saw.
type Level uint8

// The levels. The table in the package's documentation says what each of them forbids.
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
	levels
)

var levelNames = [levels]string{
	"strict-serializable", "strong-session-serializable", "serializable", "strong-snapshot-isolation",
	"strong-session-snapshot-isolation", "snapshot-isolation", "causal", "read-atomic", "read-committed", "read-uncommitted",
}

// String is the name that ParseLevel takes.
func (l Level) String() string { return levelNames[l] }

// MarshalText is for JSON.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// LevelNames lists the names of all levels, the strongest first, for messages.
func LevelNames() string {
	last := len(levelNames) - 1
	return strings.Join(levelNames[:last], ", ") + " or " + levelNames[last]
}

// ParseLevel returns the level of that name.
func ParseLevel(name string) (Level, error) {
	for l, n := range levelNames {
		if n == name {
			return Level(l), nil
		}
	}
	return 0, fmt.Errorf("no level of isolation; want %s", LevelNames())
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

// inTime says whether the level demands that a transaction sees what had ended before it began.
func (l Level) inTime() bool { return l == StrictSerializable || l == StrongSnapshotIsolation }

// InTime says whether nobody can judge the level who does not know when transactions began and ended.
func (l Level) InTime() bool { return l.inTime() }

// inSessions says whether the level demands that a transaction sees what its client had done before.
func (l Level) inSessions() bool {
	return l == StrongSessionSerializable || l == StrongSessionSnapshotIsolation || l == Causal
}

// snapshots says whether a transaction may read at one moment and write at a later one.
func (l Level) snapshots() bool {
	return l == StrongSnapshotIsolation || l == StrongSessionSnapshotIsolation || l == SnapshotIsolation
}
