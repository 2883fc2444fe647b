package known

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/anomaly"
)

func TestCausePrefersNamedAnomaly(t *testing.T) {
	t.Parallel()
	const check = "linearizability"
	unnamed := Failure{Check: check, Symptom: anomaly.Contradiction, Status: StatusNew, AtS: 1}
	named := Failure{Check: check, Symptom: anomaly.LostWrite, Status: StatusNew, AtS: 2}
	require.Equal(t, named, Failures{named, unnamed}.Cause())
	require.Equal(t, unnamed, Failures{unnamed}.Cause())

	named.Status = StatusKnown
	require.Equal(t, unnamed, Failures{named, unnamed}.Cause(), "a known failure must not hide a new one")
}
