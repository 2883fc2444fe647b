package report

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

func TestEncodingRoundTrip(t *testing.T) {
	t.Parallel()
	ops := []checker.Op{{ID: 1, Key: "\xff", Expect: new("")}, {ID: 2}, {ID: 3, Expect: new("a")}}
	want := Data{
		Verdict:    checker.FAIL,
		History:    &checker.History{Ops: ops},
		Violations: []checker.Violation{{At: 7, Ops: ops[:2], Picture: []byte("<html>")}},
	}
	var stored bytes.Buffer
	require.NoError(t, Encode(&stored, want))
	got, err := Decode(bytes.NewReader(stored.Bytes()))
	require.NoError(t, err)
	require.Equal(t, want, got)

	_, err = Decode(bytes.NewReader(stored.Bytes()[:stored.Len()-1]))
	require.ErrorContains(t, err, "decode report data")
}
