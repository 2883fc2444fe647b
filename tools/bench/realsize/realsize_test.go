package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ordeal/system/client"
)

func TestVerifyFindsLostAndWrongWrites(t *testing.T) {
	l := &ledger{}
	var stored []client.Pair
	for range 100 {
		key := l.begin(64)
		l.acknowledge(key)
		stored = append(stored, client.Pair{Key: key, Value: valueOf(key)})
	}
	l.begin(64) // a write that was not acknowledged may be missing
	slices.SortFunc(stored, func(a, b client.Pair) int { return bytes.Compare(a.Key, b.Key) })
	wrong := slices.Clone(stored)
	wrong[50].Value = wrong[51].Value

	for want, pairs := range map[string][]client.Pair{"": stored, "1 of 100": stored[1:], "wrong value": wrong} {
		scan := func(_ context.Context, start, end []byte, limit int) (found []client.Pair, _ error) {
			for _, p := range pairs {
				if bytes.Compare(start, p.Key) <= 0 && (end == nil || bytes.Compare(p.Key, end) < 0) {
					found = append(found, p)
				}
			}
			return found[:min(limit, len(found))], nil
		}
		_, err := l.verify(t.Context(), scan, scanBytes/7)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("verify returned %v, want %q", err, want)
		}
	}
}

func TestRegionChecks(t *testing.T) {
	l := &ledger{}
	for range 1000 {
		l.acknowledge(l.begin(1000 - keyBytes))
	}
	v := view{Regions: []regionView{
		{ID: 1, End: []byte{64}, Voters: []uint64{1, 2}},
		{ID: 2, Start: []byte{64}, Voters: []uint64{1, 3}},
	}}
	if id, size := v.largestRegion(l.sizes()); id != 2 || size < 740_000 || size > 760_000 {
		t.Errorf("largest region is %d with %v bytes, want 2 with three quarters of the data", id, size)
	}
	if err := v.checkZones([]*node{{zone: "a"}, {zone: "b"}, {zone: "c"}}); err != nil {
		t.Error(err)
	}
	if v.checkZones([]*node{{zone: "a"}, {zone: "b"}, {zone: "a"}}) == nil {
		t.Error("two replicas in one zone were accepted")
	}
}

func TestLinkLimitsItsRate(t *testing.T) {
	l := link{bytesPerSecond: 1000}
	now := time.Now()
	l.reserve(500, now)
	if wait := l.reserve(500, now); wait != time.Second-relayBurst {
		t.Errorf("1,000 bytes take %v", wait)
	}
}

func TestReportAppliesLimits(t *testing.T) {
	with := func(m metric, figure float64, err error) *result {
		r := &result{err: err}
		r.record(m, figure)
		return r
	}
	unfinished := errors.New("not finished")
	for i, c := range []struct {
		build, baseline *result
		ok              bool
	}{
		{with(fillTime, 1.4, nil), &result{err: unfinished}, true},
		{with(fillTime, 1.6, nil), &result{}, false},
		{with(fillTime, 1.4, unfinished), &result{}, false},
		{with(diskWrites, 14, nil), with(diskWrites, 10, nil), true},
		{with(diskWrites, 16, nil), with(diskWrites, 10, nil), false},
		{with(diskWrites, 16, nil), &result{}, true},
		{with(putRate, 90, nil), with(putRate, 100, nil), false},
	} {
		if report(io.Discard, "test", c.build, c.baseline) != c.ok {
			t.Errorf("case %d: want %v", i, c.ok)
		}
	}
}
