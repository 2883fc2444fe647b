package nightlycli

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/nightly"
	"ordeal/harness/search/cli"
)

func TestDefaultSeedIsTheDate(t *testing.T) {
	t.Parallel()
	d := cli.New("toy", flag.NewFlagSet("toy", flag.ContinueOnError), harness.Config{})
	defineFlags(d, new(nightly.Command), time.Date(2026, 11, 28, 23, 0, 0, 0, time.UTC))
	require.Equal(t, uint64(20261128_00000000), d.Seed)
	require.Less(t, d.Seed, uint64(1)<<53, "JavaScript would read another seed")
}
