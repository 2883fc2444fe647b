package mvcc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// keyRecords holds all records of one key.
type keyRecords struct {
	key   string
	state *ordealpb.TxnKey
	// versions is in the order of the records.
	versions []version
	// outcomes holds the commit timestamps, or 0 for a rollback, by start timestamp.
	outcomes map[uint64]uint64
	// longValues holds the values that are stored separately, by start timestamp.
	longValues map[uint64]string
	// err describes the records that are malformed or contradict each other.
	err error
}

func parseRecords(data memSnapshot, key string) keyRecords {
	k := keyRecords{key: key, outcomes: map[uint64]uint64{}, longValues: map[uint64]string{}}
	for _, record := range data.keysIn(Encode([]byte(key)), Encode([]byte(key+"\x00"))) {
		switch _, kind, ts := splitRecord([]byte(record)); kind {
		case recordState:
			k.state = wire.MustDecode[ordealpb.TxnKey](data[record])
		case recordVersion:
			v, err := decodeVersion([]byte(record), data[record])
			k.err = errors.Join(k.err, err)
			k.versions = append(k.versions, v)
			if v.underStart {
				k.outcomes[v.startTS] = v.commitTS
			}
		case recordOutcome:
			if _, ok := k.outcomes[ts]; ok {
				k.err = fmt.Errorf("transaction %d has two outcomes", ts)
			}
			k.outcomes[ts] = binary.BigEndian.Uint64(data[record])
		case recordValue:
			k.longValues[ts] = string(data[record])
		}
	}
	return k
}

// valueAt returns the value with the highest commit timestamp up to ts, or "" if there is none.
func (k keyRecords) valueAt(ts uint64) string {
	var newest version
	for _, v := range k.versions {
		if v.commitTS <= ts && v.commitTS > newest.commitTS {
			newest = v
		}
	}
	if newest.kind == versionLongValue {
		return k.longValues[newest.startTS]
	}
	return string(newest.value)
}

// pending returns the value that the lock's transaction puts, or "".
func (k keyRecords) pending() string {
	switch {
	case k.state.GetLock().GetLockType() != kvrpcpb.Op_Put:
		return ""
	case k.state.GetValueApart():
		return k.longValues[k.state.GetLock().GetLockVersion()]
	}
	return string(k.state.GetValue())
}

// check returns an error if the records violate one of their invariants.
func (k keyRecords) check() error {
	var current uint64 // the commit timestamp of the current value
	if len(k.versions) > 0 && k.versions[0].kind != versionDelete {
		current = k.versions[0].commitTS
	}
	if k.state.GetValueTs() != current || k.state.GetCommitTs() < current {
		return fmt.Errorf("the state {%v} does not name the version %d", k.state, current)
	}

	var referenced []uint64
	if lock := k.state.GetLock(); lock != nil {
		if _, ended := k.outcomes[lock.GetLockVersion()]; ended {
			return fmt.Errorf("transaction %d has ended, but holds the lock", lock.GetLockVersion())
		}
		if k.state.GetValueApart() {
			referenced = append(referenced, lock.GetLockVersion())
		}
	}
	for i, v := range k.versions {
		if v.commitTS <= v.startTS || (i > 0 && v.commitTS >= k.versions[i-1].commitTS) {
			return fmt.Errorf("transaction %d has committed out of order, at %d", v.startTS, v.commitTS)
		}
		if v.kind == versionLongValue {
			referenced = append(referenced, v.startTS)
		}
	}

	unreferenced := maps.Clone(k.longValues)
	for _, start := range referenced {
		if _, ok := unreferenced[start]; !ok {
			return fmt.Errorf("the value of transaction %d is missing or shared", start)
		}
		delete(unreferenced, start)
	}
	if len(unreferenced) > 0 {
		return errors.New("a value belongs to no lock and no version")
	}
	return k.err
}
