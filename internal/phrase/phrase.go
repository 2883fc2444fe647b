// Package phrase formats messages that record which regions and stores they mention.
//
// A report selects log lines, leader changes and faults by the regions and stores of a violation.
// It takes them from fields, so that rewording a message cannot change the report. The code that
// detects a violation fills those fields by passing [Region] and [Store] as format arguments:
//
//	t := phrase.Format("%s lost the lease of %s", phrase.Store(store), phrase.Region(region))
//	t.String()  // "store 2 lost the lease of region 7"
//	t.Regions() // [7]
//	t.Stores()  // [2]
package phrase

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/world"
)

// Text is a formatted message and the regions and stores that it mentions. It is immutable. The
// zero value is the empty message.
type Text struct {
	text string
	// regions lists the mentioned regions once each, in the order of their first mention.
	regions []uint64
	// stores lists the mentioned stores in the same way.
	stores []world.NodeID
	// rename formats the message again with other names. It is nil in the zero value.
	rename func(Names) Text
}

// Names replaces the usual names of regions and stores. Both functions must be set.
type Names struct {
	// Region returns the name to print instead of "region 7".
	Region func(id uint64) string
	// Store returns the name to print instead of "store 2".
	Store func(id world.NodeID) string
}

// Region returns a mention of a region, which prints as "region 7".
func Region(id uint64) Text {
	return Text{
		text:    fmt.Sprintf("region %d", id),
		regions: []uint64{id},
		rename:  func(n Names) Text { return Format("%s", n.Region(id)) },
	}
}

// Store returns a mention of a store, which prints as "store 2".
func Store[ID ~uint64](id ID) Text {
	return Text{
		text:   fmt.Sprintf("store %d", id),
		stores: []world.NodeID{world.NodeID(id)},
		rename: func(n Names) Text { return Format("%s", n.Store(world.NodeID(id))) },
	}
}

// Format is like [fmt.Sprintf]. The result mentions everything that its arguments of type Text
// mention. Other arguments contribute only their text, whatever it contains.
func Format(format string, args ...any) Text {
	t := Text{text: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		if part, ok := arg.(Text); ok {
			t.regions = appendNew(t.regions, part.regions)
			t.stores = appendNew(t.stores, part.stores)
		}
	}
	t.rename = func(n Names) Text {
		renamed := slices.Clone(args)
		for i, arg := range args {
			if part, ok := arg.(Text); ok {
				renamed[i] = part.Rename(n)
			}
		}
		return Format(format, renamed...)
	}
	return t
}

// Join concatenates parts, with sep between them.
func Join(parts []Text, sep string) Text {
	verbs := make([]string, len(parts))
	args := make([]any, len(parts))
	for i, part := range parts {
		verbs[i] = "%s"
		args[i] = part
	}
	return Format(strings.Join(verbs, strings.ReplaceAll(sep, "%", "%%")), args...)
}

// appendNew appends the IDs that all does not contain yet.
func appendNew[ID comparable](all, ids []ID) []ID {
	for _, id := range ids {
		if !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return all
}

// String returns the message.
func (t Text) String() string { return t.text }

// Regions returns the mentioned regions in the order of their first mention, or nil.
func (t Text) Regions() []uint64 { return slices.Clone(t.regions) }

// Stores returns the mentioned stores in the order of their first mention, or nil.
func (t Text) Stores() []world.NodeID { return slices.Clone(t.stores) }

// Rename returns the message with other names for its regions and stores. The result mentions
// nothing, since the IDs do not denote regions and stores after all.
//
// Rename formats the original arguments again, so they must not have changed since [Format].
func (t Text) Rename(n Names) Text {
	if t.rename == nil {
		return t
	}
	return t.rename(n)
}
