package objects

import (
	"math/big"
	"slices"
	"sort"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// checkIDs checks that no ID is generated twice. It does not require IDs to increase. Of two
// operations with the same ID, it blames the one that returned later.
func checkIDs(k *keyHistory) *violation {
	first := map[string]*checker.Op{}
	for _, o := range xslices.Filter(completed(k.ops), func(o *checker.Op) bool { return o.Found }) {
		if had := first[o.Read]; had != nil {
			return checker.NewViolation(o, nil, ": %s had already received the same ID by %s", had, had.Return)
		}
		first[o.Read] = o
	}
	return nil
}

// timestamp is a list of numbers, the most significant first.
type timestamp []*big.Rat

// parseTimestamp parses a number, a list of numbers such as [physical logical], or a time in the
// format of RFC 3339. It returns nil for any other text.
func parseTimestamp(text string) (t timestamp) {
	if strings.Contains(text, "T") {
		if at, err := time.Parse(time.RFC3339Nano, text); err == nil {
			return timestamp{big.NewRat(at.Unix(), 1), big.NewRat(int64(at.Nanosecond()), 1)}
		}
	}
	for part := range strings.FieldsSeq(strings.Trim(text, "[]")) {
		n, ok := new(big.Rat).SetString(part)
		if !ok {
			return nil
		}
		t = append(t, n)
	}
	return t
}

// exceeds reports whether t is later than other.
func (t timestamp) exceeds(other timestamp) bool {
	return slices.CompareFunc(t, other, (*big.Rat).Cmp) > 0
}

// checkTimestamps checks that timestamps are unique, and that each exceeds all that had been
// returned before it was requested. Concurrent requests may get theirs in either order.
func checkTimestamps(k *keyHistory) *violation {
	if v := checkIDs(k); v != nil {
		return v
	}
	ops := xslices.Filter(completed(k.ops), func(o *checker.Op) bool { return o.Found })
	stamps := make([]timestamp, len(ops))
	// highest[i] is the index of the highest timestamp of ops[:i+1].
	highest := make([]int, len(ops))
	for i, o := range ops {
		if stamps[i] = parseTimestamp(o.Read); stamps[i] == nil {
			k.MarkUndecided("%s: invalid timestamp: want a number, a list of numbers or an RFC 3339 time", o)
			return nil
		}
		returned := sort.Search(i, func(n int) bool { return ops[n].Return >= o.Invoke })
		if returned > 0 && !stamps[i].exceeds(stamps[highest[returned-1]]) {
			earlier := ops[highest[returned-1]]
			return checker.NewViolation(o, nil, ", although %s had already returned %s by %s",
				earlier, earlier.Read, earlier.Return).Named("timestamp goes back")
		}
		highest[i] = i
		if i > 0 && !stamps[i].exceeds(stamps[highest[i-1]]) {
			highest[i] = highest[i-1]
		}
	}
	return nil
}
