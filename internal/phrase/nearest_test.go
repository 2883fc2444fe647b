package phrase

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSuggest(t *testing.T) {
	t.Parallel()
	valid := []string{"crash", "net", "transfer-leader", "deposed-leader", "conf-change"}
	for name, want := range map[string]string{
		"carsh":            "crash",
		"crashes":          "crash",
		"CRASH":            "crash",
		"network":          "net",
		"leader-transfer":  "transfer-leader",
		"leader_transfers": "transfer-leader",
		"transfer":         "transfer-leader",
		"confchange":       "conf-change",
		"config-change":    "conf-change",
		"leader":           "deposed-leader or transfer-leader",
	} {
		require.Equal(t, "(did you mean "+want+"?)", Suggest(name, valid), name)
	}
	for _, name := range []string{"", "-", "flood", "leader-election"} {
		require.Contains(t, Suggest(name, valid), "(valid: crash, net, ", name)
	}
}
