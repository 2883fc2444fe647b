package ctl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"

	"ordeal/cluster/daemon"
	"ordeal/internal/xslices"
)

// print writes v as JSON if JSON output was requested, and otherwise calls plain. plain may be nil
// only if JSON output was requested.
func (inv *invocation) print(v any, plain func()) error {
	if !inv.JSON {
		plain()
		return nil
	}
	return json.NewEncoder(inv.Out).Encode(v)
}

// confirm prints that the command succeeded if err is nil, and otherwise returns err.
func (inv *invocation) confirm(err error) error {
	if err != nil {
		return err
	}
	return inv.print(map[string]bool{"ok": true}, func() { fmt.Fprintln(inv.Out, "OK") })
}

// printTable prints views as JSON, or as a table with the given header and one row for each view.
// views should not be nil, which JSON shows as null.
func printTable[V any](inv *invocation, views []V, header []any, row func(V) []any) error {
	return inv.print(views, func() {
		const padding = 2 // spaces between columns
		w := tabwriter.NewWriter(inv.Out, 0, 0, padding, ' ', 0)
		printRow := func(cells []any) {
			fmt.Fprintln(w, xslices.Join(cells, "\t", func(cell any) string { return fmt.Sprint(cell) }))
		}
		printRow(header)
		for _, v := range views {
			printRow(row(v))
		}
		w.Flush()
	})
}

// formatBytes returns b unchanged if it is printable and not empty, and quoted otherwise.
func formatBytes(b []byte) string {
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	printable := utf8.Valid(b) && !bytes.ContainsFunc(b, isUnprintable)
	if len(b) > 0 && printable {
		return string(b)
	}
	return fmt.Sprintf("%q", b)
}

// formatRegion formats a region's ID and range for messages.
func formatRegion(r daemon.RegionView) string {
	return fmt.Sprintf("region %d (%s)", r.ID, formatRange(r.Start, r.End))
}

// formatRange formats the bounds of a region for messages.
func formatRange(start, end []byte) string {
	from, to := formatBounds(start, end)
	return fmt.Sprintf("from %s to %s", from, to)
}

// formatBounds formats the start and end keys of a region. An empty key means no bound.
func formatBounds(start, end []byte) (from, to string) {
	from = "the beginning"
	if len(start) > 0 {
		from = formatBytes(start)
	}
	to = "the end"
	if len(end) > 0 {
		to = formatBytes(end)
	}
	return from, to
}

// formatStoreList formats store IDs for use in a sentence.
func formatStoreList(stores []uint64) string {
	return xslices.Join(stores, ", ", func(id uint64) string { return fmt.Sprint(id) })
}

// formatStoreIDs separates the IDs with spaces, because commas separate the groups of replicas in a
// table cell. Sentences use formatStoreList.
func formatStoreIDs(stores []uint64) string {
	return xslices.Join(stores, " ", func(id uint64) string { return fmt.Sprint(id) })
}
