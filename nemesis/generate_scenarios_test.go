package nemesis

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestScenarios checks that every scenario is generated occasionally.
func TestScenarios(t *testing.T) {
	t.Parallel()
	kinds := map[string]int{}
	for seed := range uint64(300) {
		for _, e := range Generate(rand.New(rand.NewPCG(seed, 5)), Families(), 5*time.Second, 5, Options{States: []TriggerState{{State: "hibernating"}}}) {
			if h, ok := e.Fault.(DelayMessages); ok {
				kinds[strings.Fields(Text(h))[1]]++
			}
			if w, ok := e.Fault.(When); ok {
				kinds[w.Cond.State]++
			}
			if m, ok := e.Fault.(Merge); ok && m.Race == RaceDisk {
				kinds["racing disk"]++
			}
			if b, ok := e.Fault.(BitRot); ok && b.Merged {
				kinds["merged"]++
			}
			if l, ok := e.Fault.(DivergentLog); ok && l.Campaigns {
				kinds["asks"]++
			}
		}
	}
	for _, name := range []string{"log", "snapshot", "removal", "removal-unsynced", "racing disk", "merged", "response-unsynced", "vote-unsynced",
		"asks", "second-voter-removing"} {
		require.Greater(t, kinds[name], 2, "%s of %v", name, kinds)
	}
}

// TestScenariosNeedTheirFamilies checks that scenarios use only the enabled families.
func TestScenariosNeedTheirFamilies(t *testing.T) {
	t.Parallel()
	for _, list := range []string{"disk", "disk,kill", "delay-messages", "deposed-leader", "when,restart", "disk,merge"} {
		families, err := ParseFamilies(list)
		require.NoError(t, err)
		for seed := range uint64(50) {
			for _, e := range Generate(rand.New(rand.NewPCG(seed, 6)), families, 10*time.Second, 5, Options{States: []TriggerState{{State: "merging"}}}) {
				require.Contains(t, list, FamilyOf(e.Fault))
			}
		}
	}
}
