#!/usr/bin/env bash
# Pebble 2.1.7, with value separation: EstimateDiskUsage divides a table's bytes in blob files among
# its keys by the space that those keys take in the table itself. A separated value takes almost
# none there. The estimate for a range of large values is therefore far too low, and that for a
# range of small values in the same table far too high. The sum over the whole table is right.
#
# The script flushes one table with two ranges of incompressible values, and compares the estimate
# for each range with the bytes that were written to it. It needs Go.
#
# Seen:
#   large values: 1000 KB written, 40 KB estimated: too low
#   small values: 105 KB written, 1099 KB estimated: too high
#   both: 1105 KB written, 1111 KB estimated: about right
# Exit code 0 as long as both estimates are wrong by a factor of more than 5.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'EOF'
package main

import (
	"crypto/rand"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// fill writes n pairs whose keys begin with prefix, and returns their size.
func fill(batch *pebble.Batch, prefix string, n, valueBytes int) (written uint64) {
	for i := range n {
		key := fmt.Appendf(nil, "%s%04d", prefix, i)
		value := make([]byte, valueBytes)
		rand.Read(value)
		must(batch.Set(key, value, nil))
		written += uint64(len(key) + len(value))
	}
	return written
}

// compare prints the estimate for the keys that begin with prefix.
func compare(db *pebble.DB, name, prefix string, written uint64) {
	estimate, err := db.EstimateDiskUsage([]byte(prefix), []byte(prefix+"\xff"))
	must(err)
	verdict := "about right"
	switch {
	case 5*estimate < written:
		verdict = "too low"
	case estimate > 5*written:
		verdict = "too high"
	}
	fmt.Printf("%s: %d KB written, %d KB estimated: %s\n", name, written/1000, estimate/1000, verdict)
}

func main() {
	options := &pebble.Options{FormatMajorVersion: pebble.FormatValueSeparation, MemTableSize: 16 << 20}
	options.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{Enabled: true, MinimumSize: 256, MaxBlobReferenceDepth: 10}
	}
	db, err := pebble.Open("data", options)
	must(err)
	batch := db.NewBatch()
	large := fill(batch, "a", 10, 100_000)
	small := fill(batch, "b", 1000, 100)
	must(batch.Commit(pebble.Sync))
	must(db.Flush())

	compare(db, "large values", "a", large)
	compare(db, "small values", "b", small)
	compare(db, "both", "", large+small)
	must(db.Close())
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
EOF
go mod init finding
go get github.com/cockroachdb/pebble/v2@v2.1.7

CGO_ENABLED=0 go run -mod=mod . | tee output
grep -q '^large values: .* too low$' output
grep -q '^small values: .* too high$' output
