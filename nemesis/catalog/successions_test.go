package catalog_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/target"
)

func TestConditionCountsStatesAndEndsAtOne(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+0s for 1s when start then start skip(2) within 5s: kill store(1)
		+0s for 5s when start until compacting after 0.5s within 5s: kill store(2)
		+0s for 0.5s when start until compacting within 5s: kill store(3)
		+0s for 1s when start until flushing within 5s: kill store(3)
		+0s when start until start within 5s: admin-command compact all`)
	requireSpan(t, records[0], 4, 5)
	requireSpan(t, records[1], 1, 2.5)
	requireSpan(t, records[2], 1, 1.5)
	require.Contains(t, records[3].Skipped, "unknown state flushing")
	require.Contains(t, records[4].Skipped, "until needs a fault with a duration")
}

// electingTarget is a server that reports its elections. It serves only to generate schedules.
type electingTarget struct {
	*serverTarget
	target.Links
	target.Transfers
}

func (electingTarget) States() []string { return []string{target.Leading, target.Elected} }

func TestSuccessionsFitTheRunAndTheSelection(t *testing.T) {
	t.Parallel()
	const duration = 48 * time.Second
	for list, wanted := range map[string][]string{
		"kill":            {`skip\(1\).* until elected.*: kill matched-store`},
		"transfer-leader": {`skip\(5\).*: transfer-leader`},
		"all": {
			`then elected until elected.*: partition isolate\(matched-store\)`, `then elected.*: admin-command`,
			`when member-change.*: partition`, `when mentions-snapshot.*: kill`,
			`when (transfer|member-change).*matched-peer`, `when transfer then transfer.* until elected`,
			`skip\(4\) within.*: kill majority`, `until elected.*: partition oneway\(follower.*->follower`,
		},
	} {
		selection := mustParseSelection(t, list)
		var all strings.Builder
		for seed := range 20 {
			system := electingTarget{serverTarget: &serverTarget{processTarget: newProcessTarget(3 + seed%3)}}
			s := GenerateFor(rand.New(rand.NewPCG(uint64(seed), 1)), selection, duration, system)
			parsed, err := nemesis.ParseSchedule(s.String())
			require.NoError(t, err)
			require.Equal(t, s, parsed)
			for _, e := range s {
				require.LessOrEqual(t, e.End(), duration, "%v", e)
				require.True(t, selection.Permits(e.Fault), "%v", e)
			}
			all.WriteString(s.String())
		}
		for _, pattern := range wanted {
			require.Regexp(t, pattern, all.String())
		}
	}
}
