package main

import (
	"context"
	_ "embed"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/cmd/internal/usage"
)

// initTemplate is the file that `ordeal init` writes, with the word PROGRAM in place of the first
// key, and CLIENT in place of the client.
//
//go:embed init.yaml
var initTemplate string

// pythonClient is the client program that -client=python writes.
//
//go:embed _client/client.py
var pythonClient string

// goClient is the client program that -client=go writes. The underscore hides its directory from
// the go command.
//
//go:embed _client/main.go
var goClient string

// initCommand is `ordeal init`. It writes to the current directory and never overwrites a file.
var initCommand = command{
	name:  "init",
	short: "Write an ordeal.yaml that describes the server in this directory, for ordeal test",
	flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
		language := fs.String("client", "", "also write a client program to fill in, in this `language`: python or go")
		return func(ctx context.Context, _ []string) error { return writeTemplates(ctx, *language) }
	},
}

// writeTemplates writes ordeal.yaml, and a client program unless language is "". It writes nothing
// if one of the files exists.
func writeTemplates(ctx context.Context, language string) error {
	files := map[string]string{} // contents by path
	client := "{protocol: etcd, port: 7000}"
	switch language {
	case "":
	case "python":
		files["client.py"] = pythonClient
		client = "{run: python3 client.py $HOST:7000}"
	case "go":
		files["testclient/main.go"] = goClient
		client = `{build: ./testclient, args: ["$HOST:7000"]}`
		// Outside of a module, or without Go, the client needs a module of its own.
		module, _ := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
		if !strings.Contains(string(module), "go.mod") {
			files["testclient/go.mod"] = "module testclient\n\ngo 1.26\n"
		}
	default:
		return fmt.Errorf("unknown client language %q (valid: go, python)", language)
	}
	placeholders := strings.NewReplacer("PROGRAM\n", programKey(ctx), "CLIENT", client)
	files[usage.FileName] = placeholders.Replace(initTemplate)

	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		if _, err := os.Lstat(name); err == nil {
			return fmt.Errorf("%s already exists: edit it, or remove it to start over", name)
		}
	}
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return asFailure(err)
		}
		if err := os.WriteFile(name, []byte(files[name]), 0o644); err != nil {
			return asFailure(err)
		}
	}
	fmt.Printf("wrote %s: edit start and client, then run `ordeal test`\n", strings.Join(names, ", "))
	return nil
}

// programKey returns the lines that select the server. Among the main packages below the current
// directory, it prefers the one that is named after the directory, and then the shortest path. It
// searches nested modules only if it finds no other program.
func programKey(ctx context.Context) string {
	workDir, _ := os.Getwd() // on failure, no package is found
	dirs := mainDirs(ctx, workDir)
	for _, pattern := range []string{"*/go.mod", "*/*/go.mod"} {
		if dirs != "" {
			break
		}
		modules, _ := filepath.Glob(pattern) // the pattern is valid
		for _, module := range modules {
			dirs += mainDirs(ctx, filepath.Join(workDir, filepath.Dir(module)))
		}
	}

	var packages []string
	for dir := range strings.Lines(dirs) {
		if below, ok := strings.CutPrefix(strings.TrimSpace(dir), workDir); ok {
			packages = append(packages, "."+filepath.ToSlash(below))
		}
	}
	if len(packages) == 0 {
		return "bin: myserver # no Go program was found; name the executable, in PATH or relative to this file\n"
	}

	slices.SortStableFunc(packages, func(a, b string) int { return len(a) - len(b) })
	namedAfterDir := func(p string) bool { return p == "." || filepath.Base(p) == filepath.Base(workDir) }
	best := max(0, slices.IndexFunc(packages, namedAfterDir))
	key := "build: {package: " + packages[best] + "} " +
		"# also: tags: [x], cgo: true, dir: PATH, or module: PATH@VERSION\n"
	// The other candidates follow as comments, in case the guess is wrong.
	for _, other := range slices.Delete(packages, best, best+1) {
		key += "# build: {package: " + other + "}\n"
	}
	return key
}

// mainDirs returns one line for the directory of each main package below dir, except for those in
// nested modules. It returns "" if dir is not in a module.
func mainDirs(ctx context.Context, dir string) string {
	const format = `{{if eq .Name "main"}}{{.Dir}}{{end}}`
	// On failure, no package is found.
	out, _ := exec.CommandContext(ctx, "go", "-C", dir, "list", "-e", "-find", "-f", format, "./...").Output()
	return string(out)
}
