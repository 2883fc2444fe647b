package main

import (
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/cmd/internal/usage"
)

// initTemplate is the file that `ordeal init` writes, with the word PROGRAM in place of the first
// key.
//
//go:embed init.yaml
var initTemplate string

func initCommand() command {
	return command{
		name: "init", short: "Write an ordeal.yaml that describes the server in this directory, for ordeal test",
		flags: func(*flag.FlagSet) func(context.Context, []string) error {
			return func(ctx context.Context, _ []string) error {
				if _, err := os.Stat(usage.FileName); !errors.Is(err, os.ErrNotExist) {
					return fmt.Errorf("%s already exists: edit it, or remove it to start over", usage.FileName)
				}
				text := strings.Replace(initTemplate, "PROGRAM\n", programKey(ctx), 1)
				if err := os.WriteFile(usage.FileName, []byte(text), 0o644); err != nil {
					return asFailure(err)
				}
				fmt.Printf("wrote %s: edit start and client, then run `ordeal test`\n", usage.FileName)
				return nil
			}
		},
	}
}

// programKey returns the lines that select the server. Among the main packages below the current
// directory, it prefers the one that is named after the directory, and then the shortest path. It
// searches nested modules only if it finds no other program.
func programKey(ctx context.Context) string {
	here, _ := os.Getwd() // on failure, no package is found
	dirs := mainDirs(ctx, here)
	for _, pattern := range []string{"*/go.mod", "*/*/go.mod"} {
		if dirs == "" {
			modules, _ := filepath.Glob(pattern) // the pattern is valid
			for _, module := range modules {
				dirs += mainDirs(ctx, filepath.Join(here, filepath.Dir(module)))
			}
		}
	}
	var packages []string
	for dir := range strings.Lines(dirs) {
		if below, ok := strings.CutPrefix(strings.TrimSpace(dir), here); ok {
			packages = append(packages, "."+filepath.ToSlash(below))
		}
	}
	if len(packages) == 0 {
		return "bin: myserver # no Go program was found; name the executable, in PATH or relative to this file\n"
	}
	slices.SortStableFunc(packages, func(a, b string) int { return len(a) - len(b) })
	i := max(0, slices.IndexFunc(packages, func(p string) bool { return p == "." || filepath.Base(p) == filepath.Base(here) }))
	key := "build: {package: " + packages[i] + "} # also: tags: [x], cgo: true, dir: PATH, or module: PATH@VERSION\n"
	for _, other := range slices.Delete(packages, i, i+1) {
		key += "# build: {package: " + other + "}\n"
	}
	return key
}

// mainDirs returns one line for the directory of each main package below dir, except for those in
// nested modules. It returns "" if dir is not in a module.
func mainDirs(ctx context.Context, dir string) string {
	cmd := exec.CommandContext(ctx, "go", "list", "-e", "-find", "-f", `{{if eq .Name "main"}}{{.Dir}}{{end}}`, "./...")
	cmd.Dir = dir
	out, _ := cmd.Output() // on failure, no package is found
	return string(out)
}
