package main

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/runner"
)

func TestWorkloadsOfNightOfSystem(t *testing.T) {
	t.Parallel()
	for value, want := range map[string][]string{
		"all":          {"register", "churn", "append", "set", "counter"},
		"set,register": {"set", "register"},
		"lock":         {"lock"},
	} {
		fs := flag.NewFlagSet("nightly", flag.ContinueOnError)
		n := runner.Night{System: "etcd"}
		require.NoError(t, forSystems(fs, value, &n))
		require.Equal(t, want, n.Workloads)
	}
}
