// Package scaffold generates the ordeal.yaml that `ordeal init` writes, from a project's Compose
// file, Dockerfile and Go packages. It only reads files: it runs no program, and ignores the
// environment of the process.
//
// The translation has four steps:
//
//  1. Each service becomes a container, whose Dockerfile and start script are evaluated to find its
//     Go package, arguments and variables (compose.go, dockerfile.go, shell.go).
//  2. One group of similar containers is chosen as the replicas of the server (container.go).
//  3. In the arguments, variables and configuration files of each replica, paths are replaced, and
//     hosts and ports are recognized (paths.go, terms.go, ports.go).
//  4. The texts of the replicas are compared term by term. A variable replaces a term only if it
//     reproduces that term for every replica (generalize.go).
//
// For example, "-id 1 -peers b:7002,c:7003" on the service a and its counterparts on b and c become
// "-id $ID -peers ${others $HOST:7001}". Input that cannot be translated results in a note.
package scaffold

import (
	"context"
	_ "embed"
	"maps"
	"path/filepath"
	"slices"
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

// Client is the value of the key client, with the word PORT in place of the server's port.
type Client string

const (
	// StockClient is a stock client, whose protocol the user must choose. Until then, the error of the file
	// lists the protocols.
	StockClient Client = "{protocol: CHOOSE, port: PORT}"
	// PythonClient runs client.py.
	PythonClient Client = "{run: 'python3 client.py $HOST:PORT,${others $HOST:PORT}'}"
	// GoClient builds and runs the package testclient.
	GoClient Client = "{build: ./testclient, args: ['$HOST:PORT,${others $HOST:PORT}']}"
)

// Result is a generated file.
type Result struct {
	// Text is the content of ordeal.yaml.
	Text string
	// Source is the relative path of the Compose file or Dockerfile that was used, or "".
	Source string
	// Notes lists guesses and untranslated input, one line each. Text has them as comments.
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
	// Source is as in Result.
	Source string
	// Notes holds the comment lines for the notes.
	Notes string
	// Program holds the lines that select the server's executable.
	Program string
	// Nodes is the number of nodes.
	Nodes int
	// Server holds the lines of start, env and files. If it is "", the file has an example.
	Server string
	// Services holds the lines below the key services.
	Services string
	// Client is the value of the key client.
	Client string
	// Port is the port that clients use.
	Port string
	// Health is the port and path in the example of the key ready.
	Health string
}

// Generate returns the file for the project in dir. Invalid files in the project result in notes,
// not in an error. If the server may be one of several main packages, the file lists them as
// comments, and is incomplete until the user chooses one.
func Generate(ctx context.Context, dir string, client Client) (Result, error) {
	root, err := filepath.Abs(dir)
	if err != nil {
		return Result{}, err
	}
	root, err = filepath.EvalSymlinks(root)
	if err != nil {
		return Result{}, err
	}
	if importPath(root) == tinyKVModule && client == StockClient {
		return Result{Text: tinyKVFile, IsComplete: true}, nil
	}
	var n notes
	doc := scan(root).describe(ctx, &n)
	doc.Notes = renderNotes(n)
	doc.Client = strings.ReplaceAll(string(client), "PORT", doc.Port)
	var text strings.Builder
	err = template.Must(template.New("init.yaml").Parse(layout)).Execute(&text, doc)
	return Result{Text: text.String(), Source: doc.Source, Notes: n}, err
}

// describe translates the best Compose file, or else the best Dockerfile.
func (p *project) describe(ctx context.Context, n *notes) document {
	doc := document{Nodes: 3, Port: "7000", Health: "8080/health"}
	d, broken := p.chooseCompose(ctx, n)
	fromCompose := d != nil
	if !fromCompose {
		d = p.chooseDockerfile(n)
	}
	if d == nil {
		doc.Program = p.guessProgram(n)
		return doc
	}

	doc.Source = p.relative(d.file)
	server := d.replicas[0]
	if server.build == nil && len(p.mains) > 0 && !server.isForeign() {
		n.add("found no `go build` for the server's command; check build")
		doc.Program = p.guessProgram(n)
	} else {
		doc.Program = server.programKey(n)
	}
	if fromCompose || !broken && len(server.args)+len(server.env) > 0 {
		d.translate(&doc)
	} else if ports := d.clientPorts(nil); len(ports) > 0 {
		doc.Port = ports[0]
	}
	n.addAll(d.notes)
	n.addAll(server.notes)
	return doc
}

// chooseCompose returns the Compose file that most likely describes a cluster of the server, or
// nil. broken reports whether a file was invalid.
func (p *project) chooseCompose(ctx context.Context, n *notes) (best *deployment, broken bool) {
	var unused []string
	for _, file := range p.composeFiles {
		d, err := p.readCompose(ctx, file)
		if err != nil {
			n.add("ignored %s: %s", p.relative(file), strings.ReplaceAll(err.Error(), p.root, "."))
			broken = true
			continue
		}
		unused = append(unused, file)
		if len(d.replicas) == 0 {
			continue
		}
		server := d.replicas[0]
		onlyDependencies := !server.local && server.build == nil && len(p.mains)+len(p.dockerfiles) > 0
		if !onlyDependencies && d.isBetterThan(best) {
			best = d
		}
	}
	unused = slices.DeleteFunc(unused, func(file string) bool { return best != nil && file == best.file })
	if len(unused) > 0 {
		n.add("unused Compose files: %s", p.list(unused))
	}
	return best, broken
}

// isBetterThan reports whether d is more likely to describe the server than other, which
// may be nil.
func (d *deployment) isBetterThan(other *deployment) bool {
	return other == nil || slices.Compare(likelihood(d.replicas), likelihood(other.replicas)) > 0
}

// chooseDockerfile returns the Dockerfile that most likely builds the server, or nil. Unless the
// root has a plain Dockerfile, equally likely files must agree on the program.
func (p *project) chooseDockerfile(n *notes) (best *deployment) {
	ambiguous := false
	for _, file := range p.dockerfiles {
		c := newContainer(p.relative(file), p.standaloneImage(file))
		c.local = true
		c.hostname = "0.0.0.0"
		maps.DeleteFunc(c.env, isToolchainVariable)
		c.resolveCommand()
		d := &deployment{file: file, containers: []*container{c}, replicas: []*container{c}}
		isElsewhere := filepath.Dir(file) != p.root && len(p.mains) > 0
		switch {
		case c.isMonitoring() || c.build == nil && (c.bin == "" || c.isForeign() && isElsewhere):
		case d.isBetterThan(best):
			best = d
			ambiguous = false
		case !best.isBetterThan(d) && c.executable() != best.replicas[0].executable():
			ambiguous = p.relative(best.file) != "./Dockerfile"
		}
	}
	if ambiguous || best == nil && len(p.dockerfiles) > 0 {
		n.add("cannot identify the server in %s", p.list(p.dockerfiles))
		return nil
	}
	return best
}

// guessProgram returns the lines that select the server if no Dockerfile does.
func (p *project) guessProgram(n *notes) (lines string) {
	dirs := slices.Sorted(maps.Keys(p.mains))
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return p.relative(dir) == "./testclient" })
	switch len(dirs) {
	case 0:
		return "bin: myserver # no Go program was found; name the executable, in PATH or relative to this file\n"
	case 1:
		return p.buildKey(&goBuild{source: dirs[0]}, n)
	}
	n.add("found several main packages; uncomment the server's build line: %s", p.list(dirs))
	for _, dir := range dirs {
		lines += "# " + p.buildKey(&goBuild{source: dir}, new(notes))
	}
	return lines
}
