package search

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/cases"
)

func TestPlaceholdersCannotShowAFix(t *testing.T) {
	t.Parallel()
	var c cases.Case
	c.Options = map[string]string{"args": "--mode=***"}
	for args, weakened := range map[string]int{"--mode=***": 1, "--mode=fast": 0} {
		var d Searcher
		d.Defaults = map[string]string{"args": ""}
		d.Options = map[string]string{"args": args}
		adapted, err := d.verifier().adapt(&c)
		require.NoError(t, err)
		require.Equal(t, args, adapted.Options["args"])
		require.Len(t, d.verifier().changesSince(&c).Weakened, weakened, args)
	}
	require.False(t, completes("args", "--other=fast", "--mode=***"))
}
