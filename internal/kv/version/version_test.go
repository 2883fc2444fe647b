package version_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
)

func TestCheck(t *testing.T) {
	t.Parallel()
	require.True(t, version.Supported().IsValid())
	build := version.Range{Oldest: 2, Newest: 3}
	require.NoError(t, build.Check("the cluster", 2))
	require.NoError(t, build.Check("the cluster", 3))
	for _, tc := range []struct {
		name    string
		version version.Version
		want    string
	}{
		{name: "before versions", version: 0, want: "has version 0, .* supports version 2-3: .*backup.*restore"},
		{name: "too new", version: 1, want: "has version 1, .* supports version 2-3: .*too new.* versions 1 and 2"},
		{name: "too old", version: 4, want: "has version 4, .* supports version 2-3: .*too old.* version 4"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			err := build.Check("the cluster", tc.version)
			require.ErrorIs(t, err, version.ErrIncompatible)
			require.Regexp(t, tc.want, err.Error())
		})
	}
}
