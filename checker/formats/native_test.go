package formats

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/checker"
)

// TestNativeFormatAgreesWithEncodingJSON verifies that every field is read as checker.ReadJSONL reads
// it.
func TestNativeFormatAgreesWithEncodingJSON(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := genHistory(t,
			rapid.SampledFrom([][]checker.OpKind{registerKinds, {checker.Append, checker.Get}}).Draw(t, "kinds"))
		number := func() uint64 { return rapid.Uint64().Draw(t, "position") }
		for i := range h.Ops {
			o := &h.Ops[i]
			o.Region = number()
			o.Epoch.ConfVer = number()
			o.Epoch.Version = number()
			o.Term = number()
			o.ApplyIndex = number()
			o.Store = number()
			o.Txn = i % 2
			o.End = rapid.String().Draw(t, "end")
			o.Err = rapid.String().Draw(t, "err")
			o.Revision = int64(i)
			o.ReadUnknown = !o.Found && rapid.Bool().Draw(t, "read unknown")
		}
		var text bytes.Buffer
		require.NoError(t, checker.WriteJSONL(&text, h))
		f, err := Read(bytes.NewReader(text.Bytes()), JSONL)
		require.NoError(t, err)
		require.Nil(t, f.Broken)
		for _, u := range f.Unchecked() {
			require.Regexp(t, `\.end$`, u.Text, "only a scan uses the end")
		}
		want, err := checker.ReadJSONL(&text)
		require.NoError(t, err)
		require.Equal(t, want, f.native)
	})
}

// TestNativeFormatRejectsWrongTypes verifies that parsing stops at a value of the wrong type.
func TestNativeFormatRejectsWrongTypes(t *testing.T) {
	t.Parallel()
	for _, field := range []string{
		`"id":1.5`, `"id":"x"`, `"found":1`, `"key":[]`, `"items":"a"`, `"pairs":[1]`,
		`"return_ns":1e3`,
	} {
		f := read(t, `{"kind":"get","invoke_ns":1,"outcome":"unknown",`+field+"}\n")
		require.ErrorContains(t, f.Broken, "line 1: invalid field", field)
	}
}
