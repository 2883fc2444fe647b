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
		"A single client observes the behavior of a map.")
	checkScans = phaseCheck("scan returns the wrong keys",
		"A scan returns every key of its range, in order, however many pages it takes.").countedAs(checkResults)
)

// Workloads behave like applications: they rarely read an absent key in a batch, expect an empty
// value, or delete an absent key. After healing, a single client therefore does all of these on its
// own keys, and each result must match that of a map.

const (
	// comparedRegions is the number of regions per prober, and comparedSteps the number of
	// operations per region.
	comparedRegions, comparedSteps = 3, 24
	// One in emptyValueOdds values is empty.
	emptyValueOdds = 4
)

// comparedKeys are the key suffixes. Some are prefixes of others, to check that a scan that resumes
// after one key does not skip the next.
var comparedKeys = []string{"a", "a\x00", "a\x00b", "b", "b\xff"}

// mapComparison is a client with the expected content of its keys in one region.
type mapComparison struct {
	cl  *kvclient.Client
	rng *rand.Rand
	// base is the key prefix, tag is the value prefix, and n counts the generated values.
	base, tag string
	n         int
	has       map[string]string
	// violated is the check that has failed, if it is more specific than checkResults.
	violated *check
}

// compareMax bounds one prober's comparison, including retries of operations with an unknown
// outcome.
const compareMax = 30 * time.Second

// compareWithMap runs random operations and compares their results with a map. It returns the first
// mismatch, if any.
func compareWithMap(p world.Proc, cl *kvclient.Client, regions []nemesis.Region) finding {
	deadline := p.Now().Add(compareMax)
	for _, r := range regions[:min(len(regions), comparedRegions)] {
		d := &mapComparison{cl: cl, rng: p.Rand(), base: string(r.Start) + "\x00", has: map[string]string{}}
		d.tag = fmt.Sprintf("drill of region %d at %d, ", r.ID,
			p.Now()) // written to disk, so this text is part of the trace hash
		if len(r.End) > 0 && d.base+"~" >= string(r.End) {
			continue
		}
		steps := []func() error{d.put, d.get, d.remove, d.swap, d.removeIf, d.getMany, d.putMany, d.removeMany,
			d.scan, d.scan}
		err := d.retry(p, d.reset, deadline)
		for i := 0; i < comparedSteps && err == nil; i++ {
			err = d.retry(p, steps[d.rng.IntN(len(steps))], deadline)
		}
		if err != nil {
			return cmp.Or(d.violated, checkResults).found("incorrect result for a single client in region %d, whose keys hold %q: %v", r.ID, d.has, err)
		}
	}
	return finding{}
}

// retry retries an operation until it gets a response. After an error the keys' contents are
// unknown, so it deletes them before retrying. Operations need not keep the model accurate when
// they fail.
func (d *mapComparison) retry(p world.Proc, do func() error, deadline world.Time) error {
	err := do()
	for err != nil && !errors.As(err, new(*wrongResult)) && p.Now() < deadline {
		p.Sleep(probePause)
		if err = d.reset(); err == nil {
			err = do()
		}
	}
	return err
}

// reset deletes the keys, so that their content is known again.
func (d *mapComparison) reset() error {
	clear(d.has)
	_, _, err := d.cl.DeleteRange([]byte(d.base), []byte(d.base+"~"))
	return err
}

func (d *mapComparison) key() string { return d.base + comparedKeys[d.rng.IntN(len(comparedKeys))] }

// value returns a new unique value, or occasionally the empty value.
func (d *mapComparison) value() string {
	if d.rng.IntN(emptyValueOdds) == 0 {
		return ""
	}
	d.n++
	return d.tag + fmt.Sprint(d.n)
}

func (d *mapComparison) put() error {
	k, v := d.key(), d.value()
	d.has[k] = v
	_, err := d.cl.Put([]byte(k), []byte(v))
	return err
}

func (d *mapComparison) get() error {
	k := d.key()
	got, found, _, err := d.cl.Get([]byte(k))
	want, there := d.has[k]
	return mustBe(err, found == there && string(got) == want, "get of %q: %q (found: %v)", k, got, found)
}

func (d *mapComparison) remove() error {
	k := d.key()
	delete(d.has, k)
	_, err := d.cl.Delete([]byte(k))
	return err
}

// swap runs a compare-and-swap that expects the current value, absence, an empty value, or a value
// that was never written.
func (d *mapComparison) swap() error {
	k, v := d.key(), d.value()
	was, there := d.has[k]
	expect := []string{was, "", "never"}[d.rng.IntN(3)]
	absent := d.rng.IntN(3) == 0
	done, seen, found, _, err := d.cl.CompareAndSwap([]byte(k), []byte(expect), absent, []byte(v))
	fits := there && !absent && was == expect || !there && absent
	err = mustBe(err, done == fits && found == there && string(seen) == was,
		"compare-and-swap from %q (absent: %v) to %q at %q: swapped: %v, saw %q (found: %v)", expect, absent, v, k, done, seen, found)
	if err == nil && done {
		d.has[k] = v
	}
	return err
}

func (d *mapComparison) removeIf() error {
	k := d.key()
	was, there := d.has[k]
	expect := []string{was, "", "never"}[d.rng.IntN(3)]
	done, seen, found, _, err := d.cl.CompareAndDelete([]byte(k), []byte(expect))
	err = mustBe(err, done == (there && was == expect) && found == there && string(seen) == was,
		"compare-and-delete of %q at %q: deleted: %v, saw %q (found: %v)", expect, k, done, seen, found)
	if err == nil && done {
		delete(d.has, k)
	}
	return err
}

func (d *mapComparison) getMany() error {
	keys := make([][]byte, 2+d.rng.IntN(len(comparedKeys)))
	for i := range keys {
		keys[i] = []byte(d.key())
	}
	got, _, err := d.cl.BatchGet(keys)
	for i := 0; i < len(keys) && err == nil; i++ {
		want, there := d.has[string(keys[i])]
		err = mustBe(nil, got[i].Found == there && string(got[i].Value) == want, "get of %q: %q (found: %v) for %q",
			keys, got[i].Value, got[i].Found, keys[i])
	}
	return err
}

func (d *mapComparison) putMany() error {
	pairs := make([]*kvrpcpb.KvPair, 1+d.rng.IntN(len(comparedKeys)))
	for i := range pairs {
		pairs[i] = &kvrpcpb.KvPair{Key: []byte(d.key()), Value: []byte(d.value())}
	}
	_, err := d.cl.BatchPut(pairs)
	if errors.Is(err, kvclient.ErrSpansRegions) {
		return nil // the region was split here
	}
	for _, kv := range pairs {
		d.has[string(kv.GetKey())] = string(kv.GetValue())
	}
	return err
}

// bounds returns a non-empty range of keys.
func (d *mapComparison) bounds() (start, end string) {
	start, end = d.key(), d.key()
	if start > end {
		start, end = end, start
	}
	if start == end {
		end += "\x00"
	}
	return start, end
}

func (d *mapComparison) removeMany() error {
	start, end := d.bounds()
	maps.DeleteFunc(d.has, func(k, _ string) bool { return k >= start && k < end })
	_, _, err := d.cl.DeleteRange([]byte(start), []byte(end))
	return err
}

// scan reads a range in either direction.
func (d *mapComparison) scan() error {
	start, end := d.bounds()
	limit, back := 1+d.rng.IntN(len(comparedKeys)), d.rng.IntN(2) == 0
	read := d.cl.Scan
	if back {
		read = d.cl.ReverseScan
	}
	got, _, err := read([]byte(start), []byte(end), limit)
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(d.has)), func(k string) bool { return k < start || k >= end })
	if back {
		slices.Reverse(keys)
	}
	right := slices.EqualFunc(got, keys[:min(len(keys), limit)], func(pair *kvrpcpb.KvPair, k string) bool {
		return string(pair.GetKey()) == k && string(pair.GetValue()) == d.has[k]
	})
	if err == nil && !right {
		d.violated = checkScans
	}
	return mustBe(err, right, "scan of [%q, %q), limit %d, reverse %v: %v", start, end, limit, back, got)
}
