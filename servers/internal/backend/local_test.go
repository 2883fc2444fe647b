package backend

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNodeEnvironment(t *testing.T) {
	t.Setenv("HOME", "/user")
	t.Setenv("TMPDIR", "/run")
	for name, c := range map[string]struct{ env, want []string }{
		"default":           {want: []string{"HOME=/n1.tmp", "TMPDIR=/n1.tmp", "GOCACHE=/user/.cache/go-build"}},
		"whole environment": {env: os.Environ(), want: []string{"HOME=/n1.tmp", "TMPDIR=/n1.tmp"}},
		"user's home":       {env: []string{"HOME=/user"}, want: []string{"HOME=/user", "TMPDIR=/n1.tmp"}},
		"own values":        {env: append(os.Environ(), "TMPDIR=/n1", "GOPATH=/go"), want: []string{"TMPDIR=/n1", "GOPATH=/go"}},
	} {
		command := &exec.Cmd{Env: nodeEnvironment(&exec.Cmd{Env: c.env}, "/n1.tmp")}
		require.Subset(t, command.Environ(), c.want, name)
	}
}
