package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/setting"
)

func TestEveryNumberHasRangeWithItsDefault(t *testing.T) {
	t.Parallel()
	numbers := map[string]bool{}
	for _, role := range []Role{RoleStore, RolePD} {
		plain, err := parseSettings(t, role, "", nil)
		require.NoError(t, err)
		for name, usual := range Tunables(plain.ClusterConfig(), role) {
			if _, isNumber := magnitude(name, usual); !isNumber {
				continue
			}
			numbers[name] = true
			require.NotZero(t, ranges[name], "%s needs a range", name)
			for _, value := range []string{usual, ranges[name].least, ranges[name].most} {
				_, isNumber := magnitude(name, value)
				require.True(t, isNumber, "%s=%s", name, value)
				require.NoError(t, CheckRanges(setting.Values{name: value}))
			}
		}
	}
	for name := range ranges {
		require.True(t, numbers[name], "%s is no numeric setting", name)
	}
}

func TestHarmfulValuesAreRefused(t *testing.T) {
	t.Parallel()
	for name, value := range map[string]string{
		"store.region-split-bytes": "256",
		"store.region-split-keys":  "1",
		"store.tick-interval":      "1us",
		"store.clock-drift":        "10",
		"pd.gc-life-time":          "1ns",
		"pd.replicas":              "0",
	} {
		require.ErrorContains(t, CheckRanges(setting.Values{name: value}), name+" = "+value+": want ")
	}
	require.NoError(t, CheckRanges(setting.Values{"pd.gc-life-time": "0s"}))

	require.NoError(t, CheckTogether(nil, nil))
	err := CheckTogether(setting.Values{"store.store-heartbeat-ticks": "1000"}, nil)
	require.ErrorContains(t, err, "pd.store-disconnect-after")
}

func TestLosses(t *testing.T) {
	t.Parallel()
	before := setting.Values{"pd.replicas": "3", "pd.gc-life-time": "10m0s"}
	require.Len(t, Losses(before, setting.Values{"pd.replicas": "1", "pd.gc-life-time": "1m"}), 2)
	require.Empty(t, Losses(before, setting.Values{"pd.replicas": "3", "pd.gc-life-time": "1h"}))
	require.Empty(t, Losses(before, setting.Values{"pd.gc-life-time": "0s"}), "0 keeps everything")
	require.Len(t, Losses(setting.Values{"pd.gc-life-time": "0s"}, setting.Values{"pd.gc-life-time": "1000h"}), 1)
}
