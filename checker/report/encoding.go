package report

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"io"

	"ordeal/checker"
)

// encodingVersion is the version of the format that Encode writes. Raise it if a field of Data
// changes its name or its meaning, and extend Data.migrate; fields may be added without doing so.
const encodingVersion = 3

// encodedData is the stored form of Data. It is written with package gob, because the JSON forms of
// violations and log lines omit fields and replace invalid UTF-8.
type encodedData struct {
	// Version is encodingVersion.
	Version int
	// Data is the input of the report.
	Data Data
	// ExpectEmpty has the indexes in Data.allOps of the operations that expect an empty value. Gob
	// decodes a pointer to "" as nil, which would mean that they expect an absent key.
	ExpectEmpty []int
}

// allOps returns pointers to all operations in d, in a fixed order.
func (d *Data) allOps() (all []*checker.Op) {
	lists := [][]checker.Op{d.ops(), d.Order}
	for _, v := range d.Violations {
		lists = append(lists, v.Ops, v.Witnesses)
	}
	if d.Cause != nil {
		lists = append(lists, d.Cause.Ops, d.Cause.Witnesses)
	}
	for _, ops := range lists {
		for i := range ops {
			all = append(all, &ops[i])
		}
	}
	return all
}

// Encode writes d to w, so that another process can [Decode] it, add what has become known since,
// and [Write] the report again.
func Encode(w io.Writer, d Data) error {
	e := encodedData{Version: encodingVersion, Data: d}
	for i, o := range d.allOps() {
		if o.Expect != nil && *o.Expect == "" {
			e.ExpectEmpty = append(e.ExpectEmpty, i)
		}
	}
	return gob.NewEncoder(w).Encode(e)
}

// Decode reads the output of [Encode], also that of earlier builds. It returns an error if that is
// corrupt, or comes from a later build.
func Decode(r io.Reader) (Data, error) {
	var e encodedData
	encoded, err := io.ReadAll(r)
	if err == nil {
		err = gob.NewDecoder(bytes.NewReader(encoded)).Decode(&e)
	}
	switch {
	case err != nil:
	case e.Version < 1 || e.Version > encodingVersion:
		err = fmt.Errorf("unsupported version %d, want at most %d: upgrade Ordeal", e.Version, encodingVersion)
	case e.Version < encodingVersion:
		err = e.Data.migrate(encoded)
	}
	if err != nil {
		return Data{}, fmt.Errorf("decode report data: %w", err)
	}
	ops := e.Data.allOps()
	for _, i := range e.ExpectEmpty {
		if i < 0 || i >= len(ops) {
			return Data{}, fmt.Errorf("decode report data: invalid operation index %d", i)
		}
		ops[i].Expect = new("")
	}
	return e.Data, nil
}
