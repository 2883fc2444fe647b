package simtest

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	clustersim "ordeal/cluster/sim"
	"ordeal/nemesis"
)

// TestAwaitedStatesAreDeclared checks that the awaited states exist, and that the generator can
// produce the faults that cause them.
func TestAwaitedStatesAreDeclared(t *testing.T) {
	t.Parallel()
	var declared []string
	for _, s := range clustersim.States() {
		declared = append(declared, s.Name)
	}
	for _, a := range awaitedStates {
		require.Contains(t, declared, a.State)
		if a.By == "" {
			continue
		}
		name, form, namesForm := strings.Cut(a.By, " ")
		families, err := nemesis.ParseSelection(name)
		require.NoError(t, err)
		require.Len(t, families.Variants(), 1, name)
		if namesForm {
			rng := rand.New(rand.NewPCG(1, 1))
			schedule := nemesis.Generate(rng, append(families, "split", "conf-change/simple"), 10*time.Minute, 5 /* stores */, nemesis.Options{})
			require.Contains(t, schedule.String(), " "+form)
		}
	}
}
