package knobs

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/workloads"
)

// fixedLimits lists the limits in the configurations that no knob varies, with the reason.
var fixedLimits = map[string]string{
	"Store.WaitingBytesMax":                         "must hold the largest entry; WaitingMax reaches the same code",
	"Store.CapacityBytes":                           "describes the disk",
	"Store.ReserveBytes":                            "faults vary the free space instead",
	"PD.Settings.Rules.MergeBytes":                  "Merging.RegionBytesMax sets it",
	"PD.Settings.Rules.MergeKeys":                   "Merging.RegionKeysMax sets it",
	"PD.Settings.Rules.MergeLoadMax":                "Merging.LoadMax sets it",
	"PD.Settings.Limits.OperatorsMax":               "the recovery time limits assume it",
	"PD.Settings.Limits.OperatorsPerStoreMax":       "the recovery time limits assume it",
	"PD.Settings.Limits.LeaderTransfersMax":         "the recovery time limits assume it",
	"PD.Settings.Limits.LeaderTransfersPerStoreMax": "the recovery time limits assume it",
}

// unmeasuredLimits lists the limits that have no row in event.Limits, by what covers them instead.
var unmeasuredLimits = map[string]string{
	"the precondition of each decision that they affect": `
		Store.MergeBytesMax Store.MessagesPerTurnMax
		Store.PromoteLagMax Store.CapacityBytes Store.ReserveBytes PD.Settings.Rules.MergeBytes
		PD.Settings.Rules.MergeKeys PD.Settings.Rules.MergeLoadMax PD.Settings.Rules.SplitBytes
		PD.Settings.Rules.SplitKeys PD.Settings.Rules.HotBytes PD.Settings.Merging.RegionBytesMax
		PD.Settings.Merging.RegionKeysMax PD.Settings.Merging.LoadMax PD.Settings.Limits.OperatorsMax
		PD.Settings.Limits.OperatorsPerStoreMax PD.Settings.Limits.LeaderTransfersMax
		PD.Settings.Limits.LeaderTransfersPerStoreMax`,
	"the checks of wake-ups and of idle disks": `
		Store.WakesPerTick Store.LogIdleBytes`,
	"etcd's raft, which enforces them": `
		Store.Append.InflightBytes Store.Append.InflightMessages Store.Append.UncommittedBytes`,
	"nothing, because they select a behavior and bound no quantity": `
		Store.TxnInlineBytes Store.LoadSplitBytes Store.AwakeMax PD.IDBatch`,
}

var limitField = regexp.MustCompile(`Max$|Bytes|Keys|Batch|Window|PerTick|^Store\.Append\.`)

// visitLimits calls visit for each numeric field of v whose path matches limitField.
func visitLimits(path string, v reflect.Value, visit func(path string, value any)) {
	if path == "PD.Settings.Stores" {
		return // it is filled in from Store
	}
	if v.Kind() == reflect.Struct {
		for i := range v.NumField() {
			visitLimits(path+"."+v.Type().Field(i).Name, v.Field(i), visit)
		}
	} else if (v.CanInt() || v.CanUint()) && limitField.MatchString(path) {
		visit(path, v.Interface())
	}
}

// TestSeedsVaryEveryLimit verifies that each limit of stores and PD takes several values.
func TestSeedsVaryEveryLimit(t *testing.T) {
	t.Parallel()
	first := map[string]any{}
	varied := map[string]bool{}
	visit := func(path string, value any) {
		if first[path] == nil {
			first[path] = value
		}
		varied[path] = varied[path] || value != first[path]
	}
	for seed := range uint64(100) {
		for _, w := range workloads.Defaults() {
			k := Generate(Params{Clients: 8, Regions: 4, Faults: true, Defaults: []string{Random}}.with(w, seed))
			visitLimits("Store", reflect.ValueOf(k.Store), visit)
			visitLimits("PD", reflect.ValueOf(k.PD), visit)
		}
	}
	for path := range varied {
		if varied[path] != (fixedLimits[path] == "") {
			t.Errorf("%s needs either a row in the table or an entry in fixedLimits", path)
		}
	}
	for path := range fixedLimits {
		require.Contains(t, varied, path)
	}
}

// TestRunsMeasureEveryLimit verifies that a run would notice if a limit of stores or PD stopped working.
func TestRunsMeasureEveryLimit(t *testing.T) {
	t.Parallel()
	var paths, covered []string
	visit := func(path string, _ any) { paths = append(paths, path) }
	cfg := cluster.DefaultConfig()
	visitLimits("Store", reflect.ValueOf(cfg.Store), visit)
	visitLimits("PD", reflect.ValueOf(cfg.PD), visit)
	for _, list := range unmeasuredLimits {
		covered = append(covered, strings.Fields(list)...)
	}
	require.Subset(t, paths, covered)
	for _, limit := range event.Limits {
		covered = append(covered, limit.Setting)
	}
	for _, path := range paths {
		if !slices.Contains(covered, path) {
			t.Errorf("%s needs either a row in event.Limits or an entry in unmeasuredLimits", path)
		}
	}
}
