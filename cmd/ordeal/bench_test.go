package main

import (
	"bytes"
	"compress/flate"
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

func TestBenchValuesAreIncompressible(t *testing.T) {
	t.Parallel()
	const size, rounds = 100, 100
	var compressed bytes.Buffer
	w, err := flate.NewWriter(&compressed, flate.BestCompression)
	require.NoError(t, err)
	sources := []valueSource{newValueSource(), newValueSource()}
	for range rounds {
		for _, s := range sources {
			_, err := w.Write(s.next(size))
			require.NoError(t, err)
		}
	}
	require.NoError(t, w.Close())
	require.GreaterOrEqual(t, compressed.Len(), size*rounds*len(sources))
}
