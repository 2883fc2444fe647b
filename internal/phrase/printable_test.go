package phrase

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"plain: a::b\n\t[é] #1":       "plain: a::b\n\t[é] #1",
		"\x1b[2Jgone\r\x00\u009b":     `\x1b[2Jgone\r\x00\u009b`,
		"a\u202eb\u2066c\u200f":       `a\u202eb\u2066c\u200f`,
		"a ##[warning]b ##vso[task]c": `a ##\[warning]b ##vso\[task]c`,
		"::error::a\n  ::stop::b":     ":\\:error::a\n  :\\:stop::b",
	} {
		require.Equal(t, want, Printable(text))
		require.Equal(t, want, Printable(want))
	}
}
