package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

var (
	checkResults = phaseCheck("incorrect result for a single client",
		"With a single client, the store behaves like a sorted map.")
	checkScans = phaseCheck("scan returns the wrong keys",
		"A scan returns every key of its range, in order, however many pages it takes.").countedAs(checkResults)
)

// Workloads behave like applications: they rarely read an absent key in a batch, expect an empty
// value, or delete an absent key. After healing, a single client therefore runs all of these
// operations on its own keys. Each result must match the result of the same operation on a map.

const (
	// comparedRegions is the number of regions per prober, and comparedSteps the number of
	// operations per region.
	comparedRegions, comparedSteps = 3, 24
	// One in emptyValueOdds values is empty.
	emptyValueOdds = 4
)

// comparedKeys are the key suffixes. Some are prefixes of others, which tests that a scan does not
// skip the next key when it resumes after a key.
var comparedKeys = []string{"a", "a\x00", "a\x00b", "b", "b\xff"}

// mapComparison is a client with the expected content of its keys in one region.
type mapComparison struct {
	cl  *kvclient.Client
	rng *rand.Rand
	// base is the key prefix, tag is the value prefix, and n counts the generated values.
	base, tag string
	n         int
	model     map[string]string
	// violated is the check that has failed. It is set only if that check is more specific than
	// checkResults.
	violated *check
}

// compareTimeout bounds one prober's comparison, including retries of operations with an unknown
// outcome.
const compareTimeout = 30 * time.Second

// compareWithMap runs random operations and compares their results with a map. It returns the first
// mismatch, if any.
func compareWithMap(p world.Proc, cl *kvclient.Client, regions []nemesis.Region) finding {
	deadline := p.Now().Add(compareTimeout)
	for _, r := range regions[:min(len(regions), comparedRegions)] {
		d := &mapComparison{cl: cl, rng: p.Rand(), base: string(r.Start) + "\x00", model: map[string]string{}}
		d.tag = fmt.Sprintf("drill of region %d at %d, ", r.ID,
			p.Now()) // written to disk, so this text is part of the trace hash
		if len(r.End) > 0 && d.base+"~" >= string(r.End) {
			continue
		}
		steps := []func() error{d.put, d.get, d.remove, d.swap, d.compareAndDelete, d.getMany, d.putMany, d.deleteRange,
			d.scan, d.scan}
		err := d.retry(p, d.reset, deadline)
		for i := 0; i < comparedSteps && err == nil; i++ {
			err = d.retry(p, steps[d.rng.IntN(len(steps))], deadline)
		}
		if err != nil {
			return cmp.Or(d.violated, checkResults).newFinding("incorrect result for a single client in region %d, whose keys hold %q: %v", r.ID, d.model, err)
		}
	}
	return finding{}
}

// retry retries an operation until it gets a response. After an error, the contents of the keys are
// unknown, so retry deletes the keys before the next attempt. An operation that fails therefore
// need not keep the model accurate.
func (m *mapComparison) retry(p world.Proc, do func() error, deadline world.Time) error {
	err := do()
	for err != nil && !errors.As(err, new(*wrongResult)) && p.Now() < deadline {
		p.Sleep(probePause)
		if err = m.reset(); err == nil {
			err = do()
		}
	}
	return err
}

// reset deletes the keys, so that their content is known again.
func (m *mapComparison) reset() error {
	clear(m.model)
	_, _, err := m.cl.DeleteRange([]byte(m.base), []byte(m.base+"~"))
	return err
}

func (m *mapComparison) key() string { return m.base + comparedKeys[m.rng.IntN(len(comparedKeys))] }

// value returns a new unique value, or occasionally the empty value.
func (m *mapComparison) value() string {
	if m.rng.IntN(emptyValueOdds) == 0 {
		return ""
	}
	m.n++
	return m.tag + fmt.Sprint(m.n)
}

func (m *mapComparison) put() error {
	k, v := m.key(), m.value()
	m.model[k] = v
	_, err := m.cl.Put([]byte(k), []byte(v))
	return err
}

func (m *mapComparison) get() error {
	k := m.key()
	got, found, _, err := m.cl.Get([]byte(k))
	want, exists := m.model[k]
	return expectResult(err, found == exists && string(got) == want, "get of %q: %q (found: %v)", k, got, found)
}

func (m *mapComparison) remove() error {
	k := m.key()
	delete(m.model, k)
	_, err := m.cl.Delete([]byte(k))
	return err
}

// swap runs a compare-and-swap that expects the current value, absence, an empty value, or a value
// that was never written.
func (m *mapComparison) swap() error {
	k, v := m.key(), m.value()
	was, exists := m.model[k]
	expect := []string{was, "", "never"}[m.rng.IntN(3)]
	absent := m.rng.IntN(3) == 0
	done, seen, found, _, err := m.cl.CompareAndSwap([]byte(k), []byte(expect), absent, []byte(v))
	fits := exists && !absent && was == expect || !exists && absent
	err = expectResult(err, done == fits && found == exists && string(seen) == was,
		"compare-and-swap from %q (absent: %v) to %q at %q: swapped: %v, saw %q (found: %v)", expect, absent, v, k, done, seen, found)
	if err == nil && done {
		m.model[k] = v
	}
	return err
}

func (m *mapComparison) compareAndDelete() error {
	k := m.key()
	was, exists := m.model[k]
	expect := []string{was, "", "never"}[m.rng.IntN(3)]
	done, seen, found, _, err := m.cl.CompareAndDelete([]byte(k), []byte(expect))
	err = expectResult(err, done == (exists && was == expect) && found == exists && string(seen) == was,
		"compare-and-delete of %q at %q: deleted: %v, saw %q (found: %v)", expect, k, done, seen, found)
	if err == nil && done {
		delete(m.model, k)
	}
	return err
}

func (m *mapComparison) getMany() error {
	keys := make([][]byte, 2+m.rng.IntN(len(comparedKeys)))
	for i := range keys {
		keys[i] = []byte(m.key())
	}
	got, _, err := m.cl.BatchGet(keys)
	for i := 0; i < len(keys) && err == nil; i++ {
		want, exists := m.model[string(keys[i])]
		err = expectResult(nil, got[i].Found == exists && string(got[i].Value) == want, "batch get of %q returned %q (found: %v) for key %q",
			keys, got[i].Value, got[i].Found, keys[i])
	}
	return err
}

func (m *mapComparison) putMany() error {
	pairs := make([]*kvrpcpb.KvPair, 1+m.rng.IntN(len(comparedKeys)))
	for i := range pairs {
		pairs[i] = &kvrpcpb.KvPair{Key: []byte(m.key()), Value: []byte(m.value())}
	}
	_, err := m.cl.BatchPut(pairs)
	if errors.Is(err, kvclient.ErrSpansRegions) {
		return nil // the region was split here
	}
	for _, kv := range pairs {
		m.model[string(kv.GetKey())] = string(kv.GetValue())
	}
	return err
}

// bounds returns a non-empty range of keys.
func (m *mapComparison) bounds() (start, end string) {
	start, end = m.key(), m.key()
	if start > end {
		start, end = end, start
	}
	if start == end {
		end += "\x00"
	}
	return start, end
}

func (m *mapComparison) deleteRange() error {
	start, end := m.bounds()
	maps.DeleteFunc(m.model, func(k, _ string) bool { return k >= start && k < end })
	_, _, err := m.cl.DeleteRange([]byte(start), []byte(end))
	return err
}

// scan reads a range in either direction.
func (m *mapComparison) scan() error {
	start, end := m.bounds()
	limit, back := 1+m.rng.IntN(len(comparedKeys)), m.rng.IntN(2) == 0
	read := m.cl.Scan
	if back {
		read = m.cl.ReverseScan
	}
	got, _, err := read([]byte(start), []byte(end), limit)
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(m.model)), func(k string) bool { return k < start || k >= end })
	if back {
		slices.Reverse(keys)
	}
	right := slices.EqualFunc(got, keys[:min(len(keys), limit)], func(pair *kvrpcpb.KvPair, k string) bool {
		return string(pair.GetKey()) == k && string(pair.GetValue()) == m.model[k]
	})
	if err == nil && !right {
		m.violated = checkScans
	}
	return expectResult(err, right, "scan of [%q, %q), limit %d, reverse %v: %v", start, end, limit, back, got)
}
