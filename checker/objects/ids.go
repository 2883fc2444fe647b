package objects

import (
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
