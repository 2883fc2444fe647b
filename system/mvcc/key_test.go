package mvcc

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestEncodingMatchesTiKV checks the examples in the documentation of TiKV's encoder.
func TestEncodingMatchesTiKV(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"":                                 "0000000000000000f7",
		"\x01\x02\x03":                     "0102030000000000fa",
		"\x01\x02\x03\x00":                 "0102030000000000fb",
		"\x01\x02\x03\x04\x05\x06\x07\x08": "0102030405060708ff0000000000000000f7",
	} {
		require.Equal(t, want, hex.EncodeToString(Encode([]byte(key))))
	}
	require.Nil(t, EncodeEnd(nil))
	require.LessOrEqual(t, len(Encode(make([]byte, KeySizeMax))), 4096)
}

func FuzzEncode(f *testing.F) {
	f.Add([]byte("a"), []byte("a\x00"))
	f.Add([]byte("12345678"), []byte("12345678\x00"))
	f.Add([]byte("1234567\xff"), []byte("1234567\xff\xff"))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		require.True(t, bytes.Equal(a, Decode(Encode(a))))
		require.Equal(t, bytes.Compare(a, b), bytes.Compare(Encode(a), Encode(b)), "encoding must preserve order")
		require.True(t, IsEncodedKey(Encode(a)))
		require.Equal(t, Encode(a), EncodedPrefix(timestampedKey(Encode(a), recordOutcome, 7)))
		if IsEncodedKey(b) {
			require.Equal(t, b, Encode(Decode(b)))
		}
	})
}

func TestManualStatesTheKeyLimit(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/store/protocol.md")
	require.NoError(t, err)
	row := fmt.Sprintf("| transactional key | 1 to %d,%03d B", KeySizeMax/1000, KeySizeMax%1000)
	require.True(t, bytes.Contains(page, []byte(row)), "the table of limits lacks %q", row)
}
