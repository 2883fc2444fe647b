// Package scaffold generates the ordeal.yaml that `ordeal init` writes: a commented template, in
// which the key build names the project's Go program. It only reads files, and runs no program.
package scaffold

import (
	_ "embed"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"text/template"
)

// layout is the text/template of the file. Its data is a document.
//
//go:embed init.yaml
var layout string

// Schema is the JSON Schema of ordeal.yaml. A test of package spec generates it.
//
//go:embed ordeal.schema.json
var Schema string

const (
	// SchemaFile is the name under which a generated file expects Schema in its directory.
	SchemaFile = "ordeal.schema.json"
	// SchemaLine is the comment with which a generated file points editors to SchemaFile.
	SchemaLine = "# yaml-language-server: $schema=" + SchemaFile
)

// Client is the value of the key client.
type Client string

const (
	// StockClient is a stock client, whose protocol the user must choose. Until then, the error of
	// the file lists the protocols.
	StockClient Client = "{protocol: CHOOSE, port: 7000}"
	// PythonClient runs client.py.
	PythonClient Client = "{run: 'python3 client.py $HOST:7000,${others $HOST:7000}'}"
	// GoClient builds and runs the package testclient.
	GoClient Client = "{build: ./testclient, args: ['$HOST:7000,${others $HOST:7000}']}"
)

// Result is a generated file.
type Result struct {
	// Text is the content of ordeal.yaml.
	Text string
	// Notes lists what the user must decide, one line each. Text has them as comments.
	Notes []string
	// IsComplete is set if the file needs no changes.
	IsComplete bool
}

// tinyKVModule is the path of the module in each solution of the course TinyKV.
const tinyKVModule = "github.com/pingcap-incubator/tinykv"

// tinyKVFile is the file for such a solution. Its protocol has defaults for all other keys, which
// the schema would miss.
const tinyKVFile = `build: ./kv
services:
  scheduler: {build: ./scheduler}
client: {protocol: tinykv}
`

// document holds the parts of the file that depend on the project. Lines end with a newline.
type document struct {
	// Notes is as in Result.
	Notes []string
	// Program holds the lines that select the server's executable.
	Program string
	// Client is the value of the key client.
	Client Client
}

// Generate returns the file for the project in dir. If the server may be one of several main
// packages, the file lists them as comments, and is incomplete until the user chooses one.
func Generate(dir string, client Client) (Result, error) {
	root, err := filepath.Abs(dir)
	if err != nil {
		return Result{}, err
	}
	if modulePath(root) == tinyKVModule && client == StockClient {
		return Result{Text: tinyKVFile, IsComplete: true}, nil
	}
	doc := document{Client: client}
	doc.Program, doc.Notes = chooseProgram(root)
	var text strings.Builder
	err = template.Must(template.New("init.yaml").Parse(layout)).Execute(&text, doc)
	return Result{Text: text.String(), Notes: doc.Notes}, err
}

// chooseProgram returns the lines that select the server of the project in the absolute directory
// root, and notes for the user.
func chooseProgram(root string) (lines string, notes []string) {
	packages := mainPackages(root)
	for _, dir := range packages {
		if !isInModule(filepath.Join(root, dir)) {
			notes = append(notes, dir+" is not in a Go module; run `go mod init`")
		}
	}
	switch len(packages) {
	case 0:
		return "bin: myserver # no Go program was found; name the executable, in PATH or relative to this file\n", nil
	case 1:
		return buildLine(packages[0]), notes
	}
	for _, dir := range packages {
		lines += "# " + buildLine(dir)
	}
	return lines, append(notes, "found several main packages; uncomment the server's build line")
}

// plainPath matches a path that needs no quotes in a YAML mapping.
var plainPath = regexp.MustCompile(`^[\w./-]+$`)

// buildLine returns the line with the key build for a package.
func buildLine(dir string) string {
	if !plainPath.MatchString(dir) {
		dir = strconv.Quote(dir)
	}
	return "build: {package: " + dir + "}\n"
}
