package engine

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// TestChunksMatchASlice checks that chunks behave like a single slice, especially at chunk
// boundaries.
func TestChunksMatchASlice(t *testing.T) {
	t.Parallel()
	position := rapid.Custom(func(t *rapid.T) int {
		return max(0, rapid.IntRange(0, 2).Draw(t, "chunks")*chunkBytes+rapid.IntRange(-3, 3).Draw(t, "bytes"))
	})
	rapid.Check(t, func(t *rapid.T) {
		var c chunks
		model := []byte{}
		for step := range 10 {
			off, n := position.Draw(t, "offset"), position.Draw(t, "length")
			if rapid.Bool().Draw(t, "write") {
				p := bytes.Repeat([]byte{byte(step + 1)}, n)
				c.writeAt(p, off)
				model = append(model, make([]byte, max(0, off+n-len(model)))...)
				copy(model[off:], p)
			} else {
				model = model[:min(off, len(model))]
				c.truncate(len(model))
			}
			require.Equal(t, len(model), c.size())
			require.True(t, bytes.Equal(model, c.read(0, len(model)+1)))
			off = position.Draw(t, "read")
			require.True(t, bytes.Equal(model[min(off, len(model)):min(off+n, len(model))], c.read(off, n)))
		}
	})
}
