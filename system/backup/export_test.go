package backup

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// ErrUnsettled is the error of a restore that cannot tell whether a write has taken effect.
var ErrUnsettled = errUnsettled

// ValueIn returns the value of key in the backup in dir, or nil.
func ValueIn(t *testing.T, dir string, key []byte) (value []byte) {
	m, err := Read(dir)
	require.NoError(t, err)
	for _, f := range m.Files {
		require.NoError(t, f.read(dir, func(p pair) error {
			if bytes.Equal(p.Key, key) {
				value = bytes.Clone(p.Value)
			}
			return nil
		}))
	}
	return value
}

// Empty runs the deletion phase of a restore with replace.
func (j *Job) Empty(ctx context.Context) error {
	return j.clearRange(ctx, Manifest{})
}

// DowngradeManifest rewrites the manifest in dir in version 2, which has no timestamp.
func DowngradeManifest(t *testing.T, dir string) {
	m, err := Read(dir)
	require.NoError(t, err)
	m.Version = 2
	m.Timestamp = 0
	require.NoError(t, m.write(dir))
}
