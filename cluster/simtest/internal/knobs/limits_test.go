package knobs

import (
	"reflect"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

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
