package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHistogram(t *testing.T) {
	t.Parallel()
	all := histogram{}
	for i := range 1000 {
		all.add(time.Duration(i+1) * time.Millisecond)
	}
	require.Equal(t, 1000, all.count())
	require.Less(t, len(all), 400)
	for share, ms := range map[float64]float64{0: 1, 0.5: 500, 0.99: 990, 1: 1000} {
		require.InEpsilon(t, ms, all.quantile(share), 0.04)
	}
}
