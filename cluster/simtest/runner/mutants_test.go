package runner

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest"
	"ordeal/internal/failpoint"
)

// mutant is one in a package without tests.
func mutant(name string) MutantResult {
	return MutantResult{Fate: Unfinished, Mutant: &failpoint.Mutant{
		Name: name, Operator: failpoint.Drop, Package: "raft", File: "raft/log.go", Line: 7, Old: []string{"\tn++"},
	}}
}

func testLab(t *testing.T, cfgs []simtest.Config) *mutantBuild {
	self, err := os.Executable()
	require.NoError(t, err)
	return &mutantBuild{
		console: quietConsole(t), program: self, env: []string{workerEnvName + "=1"}, runs: cfgs,
		units: map[string]*unit{"raft": {}},
	}
}

// TestMutantsMeetTheirFate: a run kills if it is OK without the mutant, and is not with it.
func TestMutantsMeetTheirFate(t *testing.T) {
	t.Parallel()
	l := testLab(t, configs(t, "", seedOK, seedViolation, seedOK+100))
	require.NoError(t, l.measure(t.Context()))
	require.Len(t, l.usual, 2, "one fails without any mutant")

	survivor := mutant("raft-log-7-drop")
	l.usual[1].Summary.TraceHash = "another"
	require.NoError(t, l.try(t.Context(), &survivor))
	require.Equal(t, Survived, survivor.Fate)
	require.Equal(t, 2, survivor.Runs)
	require.Equal(t, 1, survivor.Changed)

	for _, seed := range []uint64{seedViolation, seedPanic, seedNothing, seedUsage} {
		killed := mutant("raft-log-8-drop")
		l.usual[1].Config.Seed = seed
		require.NoError(t, l.try(t.Context(), &killed))
		require.Equal(t, KilledByRuns, killed.Fate)
		require.Equal(t, seed, killed.Seed)
		require.NotEmpty(t, killed.How)
	}
}

func TestNoRunIsOKWithoutMutants(t *testing.T) {
	t.Parallel()
	l := testLab(t, configs(t, "", seedViolation))
	require.ErrorContains(t, l.measure(t.Context()), "no run is OK without a mutant")
}

func TestRefusedMutants(t *testing.T) {
	t.Parallel()
	trials := []MutantResult{mutant("raft-log-7-drop"), mutant("raft-log-30-drop"), mutant("raft-log-50-drop")}
	trials[1].Line, trials[2].Line = 30, 50
	require.False(t, refuse("build the worker: no space left on device", trials))
	output := "# ordeal/raft\nmutants/raft-log-7-drop.txt:4:2: undefined: n\nraft/log.go:31:1: missing return\n"
	require.True(t, refuse(output, trials))
	require.Equal(t, []MutantStatus{Refused, Refused, Unfinished}, []MutantStatus{trials[0].Fate, trials[1].Fate, trials[2].Fate})
	require.Equal(t, "undefined: n", trials[0].How)
	require.False(t, refuse(output, trials), "nothing new, so another build would fail as well")
}

func TestMutantsOfUnknownPackages(t *testing.T) {
	t.Parallel()
	_, err := MutantsOf([]string{"checker"})
	require.ErrorContains(t, err, `"checker" is no part of a cluster`)
	all, err := MutantsOf([]string{"./raft/"})
	require.NoError(t, err)
	require.NotEmpty(t, all)
}

func TestPrintMutants(t *testing.T) {
	t.Parallel()
	trials := []MutantResult{mutant("raft-log-7-drop"), mutant("raft-log-8-drop"), mutant("raft-log-9-drop")}
	trials[0].Fate, trials[0].Runs, trials[0].Changed = Survived, 20, 3
	trials[1].Fate = KilledByTests
	var b bytes.Buffer
	PrintMutants(&b, trials)
	require.Regexp(t, `raft/log.go +│ +3 │ +0 │ +1 │ +0 │ +1 │ +1 │`, b.String())
	require.Contains(t, b.String(), "raft/log.go:7: drop, 20 runs, 3 of which it changed\n-\tn++\nagain: ")
	require.Contains(t, b.String(), " mutants raft -only=raft-log-7-drop -runs=100\n")
}
