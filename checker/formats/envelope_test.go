package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLargeEnvelope checks that a list inside an object is found behind a long header, and is read one
// operation at a time, so that the limit on the size of a value does not apply to it.
func TestLargeEnvelope(t *testing.T) {
	t.Parallel()
	const ops = 10_000
	var text strings.Builder
	fmt.Fprintf(&text, `{"note": %q, "run": {"log": [`, strings.Repeat("x", 2*peekBytes))
	for i := range ops {
		fmt.Fprintf(&text, `{"client": 0, "op": "put", "key": "k", "value": %d, "call": %[1]d0, "return": %[1]d5},`, i+1)
		text.WriteString(strings.Repeat(" ", ednBytesMax/ops))
	}
	text.WriteString(`{"client": 1, "op": "get", "key": "k", "value": 1, "call": 999990, "return": 999995}]}}`)

	f, err := Read(strings.NewReader(text.String()), Auto)
	require.NoError(t, err)
	require.Nil(t, f.Broken)
	require.Equal(t, ops+1, f.Len())
}
