package main

import (
	"context"
	"embed"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/cmd/internal/scaffold"
	"ordeal/internal/phrase"
	"ordeal/servers/adapters"
)

// The library of a client program is a template. An importable package would make a user's client
// depend on Ordeal's module and its version of Go.

// clientTemplates holds the files that -client writes. The underscore hides their directory from
// the go command.
//
//go:embed _client/*.py _client/*.go
var clientTemplates embed.FS

// clientTemplate returns the text of one of clientTemplates.
func clientTemplate(name string) string {
	text, _ := clientTemplates.ReadFile("_client/" + name) // the names are constants
	return string(text)
}

// initCommand is `ordeal init`. It writes to the current directory, and replaces only the schema.
var initCommand = subcommand{
	name:  "init",
	short: "Write an ordeal.yaml that describes the server in this directory, for ordeal test",
	flags: func(fs *flag.FlagSet) action {
		language := fs.String("client", "", "also write a client program to fill in, in this `language`: python or go")
		ci := fs.Bool("ci", false, "instead, write a Go test that executes this command, and a CI job that runs it")
		return func(ctx context.Context, _ []string) error {
			if *ci {
				return writeCI(*language)
			}
			return writeTemplates(ctx, *language)
		}
	},
}

// writeCI writes the Go test and the CI job for the ordeal.yaml in the current directory.
func writeCI(language string) error {
	if _, err := os.Stat(adapters.FileName); err != nil || language != "" {
		return fmt.Errorf("-ci needs an %s: first run ordeal init without it", adapters.FileName)
	}
	files, err := scaffold.CIFiles()
	if err != nil {
		return asFailure(err)
	}
	names, err := writeNewFiles(files)
	if err == nil {
		fmt.Printf("wrote %s: now run `go test ./faulttest -timeout=1h`\n", names)
	}
	return err
}

// writeTemplates writes ordeal.yaml, and a client program unless language is "". It never changes
// an existing ordeal.yaml, and never replaces a file of the client. It always replaces the schema,
// which belongs to this version of Ordeal.
func writeTemplates(ctx context.Context, language string) error {
	files, client, err := clientFiles(ctx, language)
	if err != nil {
		return err
	}
	if restored, err := restoreLibrary(files); restored || err != nil {
		return asFailure(err)
	}
	result, err := scaffold.Generate(".", client)
	if err != nil {
		return asFailure(err)
	}
	_, err = os.Lstat(adapters.FileName)
	exists := err == nil
	if !exists {
		files[adapters.FileName] = result.Text
	}

	names, err := writeNewFiles(files)
	if err != nil {
		return err
	}
	if result.IsComplete && !exists {
		fmt.Printf("wrote %s: now run `ordeal test`\n", names)
		return nil
	}
	if err := os.WriteFile(scaffold.SchemaFile, []byte(scaffold.Schema), 0o644); err != nil {
		return asFailure(err)
	}
	if exists && language == "" {
		printSchemaRefresh()
		return nil
	}
	if exists {
		fmt.Printf("wrote %s: in %s, use this line with your port:\n%s\n",
			names, adapters.FileName, clientLine.FindString(result.Text))
		return nil
	}
	for _, note := range result.Notes {
		fmt.Println("note:", note)
	}
	if language == "" {
		fmt.Println("note: the client's protocol is only a placeholder")
	}
	fmt.Printf("wrote %s, %s: edit start and client, then run `ordeal test`\n", scaffold.SchemaFile, names)
	return nil
}

// clientFiles returns the contents of the client program in a language, by path, and the value of
// the key client that runs it. The language "" selects a stock client, which has no files.
func clientFiles(ctx context.Context, language string) (files map[string]string, client scaffold.Client, err error) {
	files = map[string]string{}
	switch language {
	case "":
		client = scaffold.StockClient
	case "python":
		files["client.py"] = clientTemplate("client.py")
		files["ordeal_client.py"] = clientTemplate("ordeal_client.py")
		client = scaffold.PythonClient
	case "go":
		files["testclient/main.go"] = clientTemplate("main.go")
		files["testclient/ordeal.go"] = clientTemplate("ordeal.go")
		client = scaffold.GoClient
		// Outside of a module, or without Go, the client needs a module of its own.
		module, _ := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
		if !strings.Contains(string(module), "go.mod") {
			files["testclient/go.mod"] = "module testclient\n\ngo 1.27\n"
		}
	default:
		advice := phrase.Suggest(language, []string{"go", "python"})
		return nil, "", fmt.Errorf("unknown client language %q %s", language, advice)
	}
	return files, client, nil
}

// clientLibraries maps the file that a user edits to the part of the client that needs no changes.
var clientLibraries = map[string]string{"client.py": "ordeal_client.py", "testclient/main.go": "testclient/ordeal.go"}

// restoreLibrary writes the library among files if a client exists without it. In the examples, the
// library is a link to the template, which a copy of the example may have lost or broken.
func restoreLibrary(files map[string]string) (restored bool, err error) {
	for program, library := range clientLibraries {
		_, programErr := os.Stat(program)
		_, libraryErr := os.Stat(library)
		if files[library] == "" || programErr != nil || !os.IsNotExist(libraryErr) {
			continue
		}
		_ = os.Remove(library) // a broken link, if there is one
		if err := os.WriteFile(library, []byte(files[library]), 0o644); err != nil {
			return false, err
		}
		fmt.Printf("wrote %s, which %s needs\n", library, program)
		return true, nil
	}
	return false, nil
}

// printSchemaRefresh reports that only the schema was written, and how an editor can find it.
func printSchemaRefresh() {
	fmt.Printf("wrote %s; %s already exists and is unchanged (remove it to start over)\n",
		scaffold.SchemaFile, adapters.FileName)
	text, _ := os.ReadFile(adapters.FileName) // `ordeal test` reports a file that cannot be read
	if !strings.Contains(string(text), scaffold.SchemaLine) {
		fmt.Printf("for completion in your editor, add this first line to %s:\n%s\n",
			adapters.FileName, scaffold.SchemaLine)
	}
}

// clientLine matches the key client in a generated file.
var clientLine = regexp.MustCompile(`(?m)^client: .*`)

// writeNewFiles writes files, which are given by path, and returns a list of the paths. It writes
// nothing if one of them exists.
func writeNewFiles(files map[string]string) (string, error) {
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		if _, err := os.Lstat(name); err == nil {
			return "", fmt.Errorf("%s already exists: edit it, or remove it to start over", name)
		}
	}
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return "", asFailure(err)
		}
		if err := os.WriteFile(name, []byte(files[name]), 0o644); err != nil {
			return "", asFailure(err)
		}
	}
	return strings.Join(names, ", "), nil
}
