package catalog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
)

func TestAbsorb(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	before := len(f.regions)
	r, err := nemesis.Apply(f.p, f, catalog.Absorb{Region: 1})
	require.NoError(t, err)
	require.Contains(t, r.Text, "region 1001 merged into region 1002")
	require.Len(t, f.regions, before, "the split adds a region and the merge removes one")
}
