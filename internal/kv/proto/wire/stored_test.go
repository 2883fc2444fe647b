package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
)

func TestRecoverReportsOnlyInvalidState(t *testing.T) {
	load := func(f func()) (err error) {
		defer Recover(&err)
		f()
		return nil
	}
	require.EqualValues(t, 7, MustDecode[metapb.Region](Marshal(&metapb.Region{Id: 7})).GetId())
	require.NoError(t, load(func() { MustDecode[metapb.Region](nil) }))
	require.ErrorContains(t, load(func() { MustDecode[metapb.Region]([]byte{0xff}) }), "decode *metapb.Region")
	require.PanicsWithValue(t, "bug", func() { _ = load(func() { panic("bug") }) })
}
