package build

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/simproc/toolchain"
)

func TestChooseCgo(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	const usesC = "package z\nimport \"C\"\n"
	for name, c := range map[string]struct {
		files map[string]string
		needs bool
	}{
		"pure Go":           {files: map[string]string{"z/a.go": "package z"}},
		"only cgo":          {files: map[string]string{"z/a.go": usesC}, needs: true},
		"partly cgo":        {files: map[string]string{"z/a.go": usesC, "z/b.go": "package z"}, needs: true},
		"has a replacement": {files: map[string]string{"z/a.go": usesC, "z/b.go": "//go:build !cgo\npackage z"}},
		"imported only with cgo": {files: map[string]string{
			"z/a.go": "//go:build cgo\npackage z\nimport _ \"db/y\"", "z/b.go": "package z", "y/a.go": usesC,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			c.files["go.mod"] = "module db"
			c.files["main.go"] = "package main\nimport _ \"db/z\""
			for file, text := range c.files {
				require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644))
			}
			o := toolchain.Options{Dir: dir, Package: ".", Env: []string{"CGO_ENABLED=0", "GOWORK=off", "CC=no-cc"}}
			var status strings.Builder
			chosen, err := Program{Name: "db"}.chooseCgo(o, &status)
			if !c.needs {
				require.NoError(t, err)
				require.Equal(t, o, chosen)
				return
			}
			require.ErrorContains(t, err, `package db/z needs cgo, but the C compiler "no-cc" is not installed`)

			o.Env = append(o.Env, "CC=true") // any program will do, since nothing is compiled
			chosen, err = Program{Name: "db"}.chooseCgo(o, &status)
			require.NoError(t, err)
			require.Equal(t, "db: enabling cgo, which db/z needs\n", status.String())
			require.Equal(t, withCgo(o), chosen)
		})
	}
}
