package failpoint

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// writeModule writes a module with the given files to a new directory.
func writeModule(t *testing.T, files map[string]string) string {
	t.Helper()
	root, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	if _, ok := files["go.mod"]; !ok {
		files["go.mod"] = "module sample\n\ngo 1.27\n"
	}
	for name, text := range files {
		file := filepath.Join(root, filepath.FromSlash(name))
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	}
	return root
}

// gofailDir returns the go command and the source directory of the gofail version that this module
// uses.
func gofailDir(t *testing.T) (goBin, dir string) {
	t.Helper()
	root, err := ModuleRoot(".")
	require.NoError(t, err)
	goBin, err = Toolchain()
	require.NoError(t, err)
	cmd := exec.Command(goBin, "list", "-m", "-f", "{{.Dir}}", "go.etcd.io/gofail")
	cmd.Dir = root
	out, err := cmd.Output()
	require.NoError(t, err)
	return goBin, strings.TrimSpace(string(out))
}

func goModWithGofail(dir string) string {
	return "module sample\n\ngo 1.27\n\nrequire go.etcd.io/gofail v0.2.0\n\nreplace go.etcd.io/gofail => " + dir + "\n"
}

// runCommand runs a command in a self-contained module, without network access.
func runCommand(root string, args ...string) (output string, err error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = root
	cmd.Env = append(cmd.Environ(), "GOPROXY=off", "GOWORK=off")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// readTree returns the contents of all files in a module, excluding its caches.
func readTree(t *testing.T, root string) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(root, func(file string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			if err == nil && e.Name() == ".cache" {
				return filepath.SkipDir
			}
			return err
		}
		// go build -mod=mod may update go.mod and go.sum.
		if e.Name() != "go.sum" && e.Name() != "go.mod" {
			text, err := os.ReadFile(file)
			files[file] = string(text)
			return err
		}
		return nil
	}))
	return files
}

func TestBuildIsStableAndCached(t *testing.T) {
	t.Parallel()
	cache := t.TempDir()
	root := writeModule(t, map[string]string{
		"main.go": sampleMain, "a.go": "package main\n", BugDir + "/a.txt": "main.go\n-	sum++\n",
	})
	file, _, err := Build(root, cache)
	require.NoError(t, err)
	first := readTree(t, cache)
	again, _, err := Build(root, cache)
	require.NoError(t, err)
	require.Equal(t, file, again)
	require.Equal(t, first, readTree(t, cache))

	require.NoError(t, os.WriteFile(filepath.Join(root, "main.go"), []byte(sampleMain+"\n"), 0o644))
	changed, _, err := Build(root, cache)
	require.NoError(t, err)
	require.NotEqual(t, file, changed)

	var o overlay
	text, err := os.ReadFile(changed)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &o))
	require.Len(t, o.Replace, 1)
	require.FileExists(t, o.Replace[filepath.Join(root, "main.go")])
}

func TestBuildOutsideASourceTree(t *testing.T) {
	t.Parallel()
	_, _, err := Build(t.TempDir(), t.TempDir())
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestModuleRoot(t *testing.T) {
	t.Parallel()
	root := writeModule(t, map[string]string{
		"go.mod":       "// The module.\nmodule \"" + ModuleName + "\" // yes\n",
		"tools/go.mod": "module " + ModuleName + "/tools\n", "tools/a/a.go": "package a\n",
	})
	found, err := ModuleRoot(filepath.Join(root, "tools", "a"))
	require.NoError(t, err)
	require.Equal(t, root, found)
	_, err = ModuleRoot(t.TempDir())
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.ErrorContains(t, err, "no go.mod of module "+ModuleName+" in")
}

func TestToolchain(t *testing.T) {
	goBin, err := Toolchain()
	require.NoError(t, err)
	require.True(t, filepath.IsAbs(goBin))
	out, err := exec.Command(goBin, "version").Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "go version")

	t.Setenv("PATH", "")
	t.Setenv("GOROOT", filepath.Dir(filepath.Dir(goBin)))
	again, err := Toolchain()
	require.NoError(t, err)
	require.True(t, filepath.IsAbs(again))
}
