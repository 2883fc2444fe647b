package build

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestProgramErrors checks that errors name the missing prerequisite and a remedy.
func TestProgramErrors(t *testing.T) {
	p := Program{Name: "etcd", Module: "go.etcd.io/etcd/server/v3", Version: "v3.999.0"}
	t.Setenv("GOPROXY", "off")
	var status strings.Builder
	_, err := p.Build(t.TempDir(), false, &status)
	require.ErrorContains(t, err, "check that the version exists")
	require.Equal(t, "etcd v3.999.0: fetching source\n", status.String())

	t.Setenv("PATH", "")
	_, err = p.Build(t.TempDir(), false, &status)
	require.ErrorContains(t, err, "install Go")
}
