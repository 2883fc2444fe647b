package cases

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/nemesis"
)

// earlierKeys holds, by version, what the writer of that version has added to the file of the one before.
var earlierKeys = []string{
	1: `failure: {symptom: loss}
rate: {failures: 3, attempts: 9}
effort: 20s
plan: |
  +1.000s for 0.300s kill all
  +2.000s for 1.000s snapshot-crash store(1) beforeSnapshot
  +2.500s pd-leader-transfer to(3)
  during pd-registry seed(1)
  then race seed(4) nemesis(pd-kill,joint)
  branch +1.250s
    +0.000s for 0.300s kill store(2)
needs: [kill all, joint in step race]
run:
  workload: register
  with: [scan]
  seed: 18446744073709551615
  nemesis: kill,bit-rot
  duration: 5.5s
  clients: 2
  no_heal: true
  start_timeout: 2m0s
  options: {no-disk: "true", pauses: "0", election: 300ms}
`,
	2: `check: {property: loss, absolute: true}
untested: [leak]
terms: {system: {executable: ab}}
recorded:
  - config: {workload: register, nemesis: wipe, seed: 3, duration_ns: 9, clients: 5, observe: true, future: {seed: 1}}
    check: {property: loss}
    failed_at_s: 1.5
    unfinished: 1
`,
	3: "doubtful: [kill all]\n",
	4: "rate_without_faults: {failures: 1, attempts: 2}\n",
	5: "whole: true\n",
}

// parseEarlier parses the keys of a file of some version.
func parseEarlier(t *testing.T, version int, keys string) *Case {
	text := fmt.Sprintf("version: %d\n%s", version, keys)
	_, checksum, err := decodeValues([]byte(text))
	require.NoError(t, err)
	c, err := parse([]byte(text + "checksum: " + checksum))
	require.NoError(t, err)
	return c
}

func TestEarlierVersionsLoad(t *testing.T) {
	t.Parallel()
	for version := 1; version < Version; version++ {
		c := parseEarlier(t, version, strings.Join(earlierKeys[:version+1], ""))
		require.Equal(t, runs.Config{
			Workload:     "register",
			Companions:   []string{"scan"},
			Seed:         1<<64 - 1,
			Nemesis:      "kill,corrupt/bit-rot",
			Duration:     5500 * time.Millisecond,
			Clients:      2,
			Unhealed:     true,
			StartTimeout: 2 * time.Minute,
			Election:     300 * time.Millisecond,
			Options:      map[string]string{"without": "disk,pauses"},
		}, c.Config)
		require.Equal(t, 20*time.Second, c.Effort)
		require.Equal(t, Search{Nemesis: c.Nemesis}, c.Search)
		require.Equal(t, map[string]int{"kill all": 9, "conf-change in step race": 9}, c.Needs)
		want, err := nemesis.ParsePlan("+1s for 0.3s kill all\n+2.5s transfer-leader pd to(3)\n" +
			"during pd-registry-in-cluster seed(1)\nthen race seed(4) nemesis(kill/pd,conf-change/joint)")
		require.NoError(t, err)
		require.Equal(t, want, c.Plan)
		if version > 1 {
			require.Equal(t, "corrupt/wipe", c.Recorded[0].Config.Nemesis)
		}
	}
}

func TestEarlierCaseOfAGoTestHasNoSearch(t *testing.T) {
	t.Parallel()
	c := parseEarlier(t, 5, "run: {go_test: {name: TestA}, nemesis: none, duration: 10s, election: 1s}\n")
	require.Equal(t, "TestA", c.GoTest.Name)
	require.Equal(t, time.Second, c.Election)
	require.Zero(t, c.Search)
}
