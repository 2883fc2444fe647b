package main

import (
	"math"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

func TestHistoryCheck(t *testing.T) {
	t.Parallel()
	put := func(key, value string, call, end int64) porcupine.Operation {
		return porcupine.Operation{Input: access{key: key, value: value}, Call: call, Return: end}
	}
	get := func(key, value string) porcupine.Operation {
		return porcupine.Operation{Input: access{key: key}, Output: value, Call: 10, Return: 11}
	}
	first, unknown := put("a", "1", 1, 2), put("a", "2", 3, math.MaxInt64)
	for name, c := range map[string]struct {
		operations []porcupine.Operation
		ok         bool
	}{
		"separate keys":         {[]porcupine.Operation{first, get("a", "1"), get("b", "")}, true},
		"unknown put applied":   {[]porcupine.Operation{first, unknown, get("a", "2")}, true},
		"unknown put unapplied": {[]porcupine.Operation{first, unknown, get("a", "1")}, true},
		"lost put":              {[]porcupine.Operation{first, get("a", "")}, false},
		"stale read":            {[]porcupine.Operation{first, put("a", "2", 3, 4), get("a", "1")}, false},
		"no acknowledged put":   {[]porcupine.Operation{unknown, get("a", "")}, false},
	} {
		h := &history{operations: c.operations}
		if _, err := h.check(); (err == nil) != c.ok {
			t.Errorf("%s: check returned %v", name, err)
		}
	}
}

func TestCheckSpread(t *testing.T) {
	t.Parallel()
	const regions, stores = 100, 5
	for want, change := range map[string]func(*view){
		"":                 func(*view) {},
		"knows 99 regions": func(v *view) { v.Regions = v.Regions[1:] },
		"down replicas":    func(v *view) { v.Regions[0].Down = []uint64{2} },
		"17 leaders": func(v *view) {
			for i := range 3 {
				v.Regions[i*stores].Leader = 2
			}
		},
		"53 replicas": func(v *view) {
			for i := range 7 {
				v.Regions[i*stores].Voters[0] = 5
			}
		},
	} {
		var v view
		for i := range regions {
			store := func(offset int) uint64 { return uint64((i+offset)%stores + 1) }
			v.Regions = append(v.Regions, regionView{
				Start:  regionKey(i),
				End:    regionKey(i + 1),
				Leader: store(0),
				Voters: []uint64{store(0), store(1), store(2)},
			})
		}
		v.Regions[0].Start, v.Regions[regions-1].End = nil, nil
		change(&v)
		err := v.checkSpread(regions, stores)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("checkSpread returned %v, want %q", err, want)
		}
	}
}
