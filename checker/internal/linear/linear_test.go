package linear

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/internal/register/registertest"
)

// TestAgreesWithPorcupine checks that porcupine agrees, on the unmodified history, with every
// decision of this package.
func TestAgreesWithPorcupine(t *testing.T) {
	t.Parallel()
	const histories = 30_000
	r := rand.New(rand.NewPCG(19, 1))
	var c Checker
	illegal := 0
	undecided := 0
	for n := range histories {
		h := registertest.Random(r, registertest.Small(r, 24))
		for range n % 3 {
			h.Mutate(r)
		}
		legal, _ := registertest.Porcupine(h.Steps, 0)
		if n%3 == 0 {
			require.True(t, legal, "linearizable by construction\n%s", h)
		}
		answer, err := c.Check(h.Steps, h.Values)
		if err != nil {
			require.ErrorIs(t, err, ErrIndeterminateDelete, "%s", h)
			undecided++
		} else {
			require.Equal(t, legal, answer, "porcupine returned %v\n%s", legal, h)
		}
		if !legal {
			illegal++
		}
	}
	t.Logf("%d histories, %d not linearizable, %d undecided", histories, illegal, undecided)
	require.Greater(t, illegal, histories/10, "too few non-linearizable histories for a meaningful test")
	require.Less(t, undecided, histories/200, "too many histories are undecided")
}
