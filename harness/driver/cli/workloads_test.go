package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/driver/cli"
	"ordeal/workloads"
	"ordeal/world"
)

// swapless is a toy whose clients declare that they lack compare-and-swap.
type swapless struct{ toy }

func (s swapless) Client(p world.Proc, i int) workloads.KV { return swaplessClient{s.toy.Client(p, i)} }

type swaplessClient struct{ workloads.KV }

func (swaplessClient) Supports(method string) bool { return method != "CompareAndSwap" }

func TestAllOmitsUnsupportedWorkloads(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: swapless{}}
	code, text := runMain(c, "-out=", "-workload=all", "-seeds=1", "-nemesis=none", "-duration=1s")
	require.Equal(t, cli.ExitOK, code, "%s", text)
	require.Contains(t, text, "2 runs in")

	code, text = runMain(c, "-out=", "-workload=set")
	require.Equal(t, cli.ExitUsage, code, "%s", text)
	require.Contains(t, text, "workload set needs a client with CompareAndSwap")
}
