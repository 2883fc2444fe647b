package padding

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAbbreviate(t *testing.T) {
	t.Parallel()
	for size := range 40 {
		want := size
		if size < len("c3-17+c") {
			want = len("c3-17")
		}
		require.Len(t, Pad("c3-17", size), want)
	}
	require.Equal(t, "c3-17+c3-17c3", Pad("c3-17", 13))
	require.Equal(t, "c3-17+7", Abbreviate(Pad("c3-17", 13)))
	require.Equal(t, "c3-17", Abbreviate("c3-17"))
	require.Equal(t, "", Abbreviate(""))
	for _, damaged := range []string{"c3-17+c3-17c4", "c3-17+", "+", "+c3", "c3-18+c3-17c3"} {
		require.Equal(t, damaged, Abbreviate(damaged))
	}
	require.NotEqual(t, Abbreviate(Pad("c3-17", 100)), Abbreviate(Pad("c3-17", 99)))
	require.Equal(t, fmt.Sprintf("c1-2+%d", 995), Abbreviate(Pad("c1-2", 1000)))
}
