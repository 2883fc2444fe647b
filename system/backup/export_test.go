package backup

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// ValueIn is what a backup has for a key.
func ValueIn(t *testing.T, dir string, key []byte) (value []byte) {
	m, err := Read(dir)
	require.NoError(t, err)
	for _, f := range m.Files {
		require.NoError(t, f.read(dir, func(p pair) error {
			if bytes.Equal(p.Key, key) {
				value = p.Value
			}
			return nil
		}))
	}
	return value
}

// Empty is the first part of a restore that replaces what is there.
func (j *Job) Empty(ctx context.Context) error { return j.empty(ctx, Manifest{}) }
