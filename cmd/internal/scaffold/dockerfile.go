package scaffold

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// image describes a stage of a Dockerfile, or a container that is created from it.
type image struct {
	// project contains the sources.
	project *project
	// base is the name of the external image on which the stage is based.
	base string
	// workDir is the absolute working directory.
	workDir string
	// env holds the environment variables.
	env map[string]string
	// entrypoint is the first part of the command line.
	entrypoint []string
	// cmd is the rest of the command line.
	cmd []string
	// entries lists the known content of the file system. Later entries hide earlier ones.
	entries []entry
	// volumes lists the directories that hold data.
	volumes []string
	// exposed lists the declared ports.
	exposed []string
	// health is the command of the health check.
	health string
	// generator names a program that has generated code in this stage, or is "".
	generator string
}

// entry is a file or directory in an image that originates in the project.
type entry struct {
	// path is the absolute path in the image.
	path string
	// source is the original, or "" for a compiled program.
	source string
	// build is nil unless the entry is a compiled Go program.
	build *goBuild
}

// newImage returns an image with unknown content.
func (p *project) newImage(base string) *image {
	im := &image{project: p, base: base, workDir: "/", env: map[string]string{}}
	if imageName(base) == "golang" {
		im.workDir = "/go"
		im.env["GOPATH"] = "/go"
	}
	return im
}

// imageName returns the name of an image without its registry, owner and version.
func imageName(reference string) string {
	name, _, _ := strings.Cut(path.Base(reference), ":")
	return strings.TrimSuffix(name, "@sha256")
}

// clone returns an independent copy.
func (im *image) clone() *image {
	c := *im
	c.env = maps.Clone(im.env)
	c.entries = slices.Clone(im.entries)
	c.volumes = slices.Clone(im.volumes)
	c.exposed = slices.Clone(im.exposed)
	return &c
}

// source returns the project's file or directory that appears at an absolute path, or "".
func (im *image) source(file string) string {
	for _, e := range slices.Backward(im.entries) {
		rest, inEntry := below(file, e.path)
		_, inProject := below(e.source, im.project.root)
		if inEntry && inProject && (isFile(e.source+rest) || isDir(e.source+rest)) {
			return e.source + rest
		}
	}
	return ""
}

// program returns the executable of a command, or the zero entry. Instead of searching PATH, it
// accepts the name in any directory.
func (im *image) program(c command) entry {
	file := resolve(c.dir, c.words[0])
	var sameName entry
	for _, e := range slices.Backward(im.entries) {
		if e.path == file && e.build != nil {
			return e
		}
		if path.Base(e.path) == path.Base(file) && !isDir(e.source) {
			sameName = cmp.Or(sameName, e)
		}
	}
	if source := im.source(file); sameName.build == nil && isFile(source) {
		return entry{path: file, source: source}
	}
	return sameName
}

// dockerBuild is the state of the evaluation of a Dockerfile.
type dockerBuild struct {
	// image is the current stage.
	*image
	// context is the directory from which files are copied.
	context string
	// overrides holds the build arguments from the Compose file.
	overrides map[string]string
	// args holds the declared build arguments.
	args map[string]string
	// stages holds the stages by name and by number.
	stages map[string]*image
}

var (
	// commentLine matches a line that is blank or a comment.
	commentLine = regexp.MustCompile(`(?m)^[ \t]*(#.*)?\n`)
	// continuation matches the end of a line that is continued.
	continuation = regexp.MustCompile(`\\[ \t]*\n`)
	// instruction splits a line into its keyword, its options and the rest.
	instruction = regexp.MustCompile(`^\s*(\w+)\s+((?:--\S+\s+)*)(.*)`)
	// hereDocument captures the delimiter of a here-document.
	hereDocument = regexp.MustCompile(`(?:^|[^<])<<-?["']?(\w+)`)
	// fromOption captures the stage from which COPY reads.
	fromOption = regexp.MustCompile(`--from=(\S+)`)
	// dockerWord matches a word of an instruction.
	dockerWord = regexp.MustCompile(`(?:\\.|'[^']*'|"(?:\\.|[^"])*"|\S)+`)
)

// buildImage evaluates the text of a Dockerfile up to the stage target, or to its end.
func (p *project) buildImage(text, context, target string, args map[string]string) *image {
	b := dockerBuild{
		image:     p.newImage(""),
		context:   context,
		overrides: args,
		args:      map[string]string{},
		stages:    map[string]*image{},
	}
	text = continuation.ReplaceAllString(commentLine.ReplaceAllString(text, ""), "")
	stages := 0
	for text != "" {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		m := instruction.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		rest := m[3]
		if delimiter := hereDocument.FindStringSubmatch(rest); delimiter != nil {
			var body string
			body, text, _ = strings.Cut(text, "\n"+delimiter[1])
			if strings.HasPrefix(rest, "<<") {
				rest = body // the here-document is the script itself
			} else {
				rest += "\n" + body + "\n" + delimiter[1]
			}
		}
		keyword := strings.ToUpper(m[1])
		b.apply(keyword, m[2], rest)
		if keyword == "FROM" {
			b.stages[strconv.Itoa(stages)] = b.image
			stages++
		}
	}
	return cmp.Or(b.stages[strings.ToLower(target)], b.image)
}

// variables returns a copy of the current stage's environment, with the build arguments.
func (b *dockerBuild) variables() map[string]string {
	env := maps.Clone(b.env)
	for name, value := range b.args {
		env[name] = cmp.Or(env[name], value)
	}
	return env
}

// apply evaluates one instruction.
func (b *dockerBuild) apply(keyword, options, rest string) {
	var argv, words []string
	if json.Unmarshal([]byte(rest), &argv) == nil {
		words = slices.Clone(argv)
	} else {
		argv = []string{"sh", "-c", rest}
		words = dockerWord.FindAllString(rest, -1)
	}
	env := b.variables()
	for i, word := range words {
		words[i] = expandWord(word, env)
	}
	switch keyword {
	case "ENTRYPOINT":
		b.entrypoint = argv
	case "CMD":
		b.cmd = argv
	case "RUN":
		b.run(argv)
	case "FROM":
		b.from(words)
	case "ARG", "ENV":
		b.define(keyword, words)
	case "WORKDIR":
		b.workDir = resolve(b.workDir, strings.Join(words, " "))
	case "COPY", "ADD":
		if m := fromOption.FindStringSubmatch(options); m == nil {
			b.copy(&image{project: b.project, entries: []entry{{path: "/", source: b.context}}}, words)
		} else if stage := b.stages[strings.ToLower(m[1])]; stage != nil {
			b.copy(stage, words)
		}
	case "VOLUME":
		for _, word := range words {
			b.volumes = append(b.volumes, resolve("/", word))
		}
	case "EXPOSE":
		b.exposed = append(b.exposed, digits.FindAllString(strings.Join(words, " "), -1)...)
	case "HEALTHCHECK":
		b.health = rest
	}
}

// from starts a stage.
func (b *dockerBuild) from(words []string) {
	if len(words) == 0 {
		return
	}
	b.image = b.project.newImage(words[0])
	if parent := b.stages[strings.ToLower(words[0])]; parent != nil {
		b.image = parent.clone()
	}
	if len(words) >= 3 {
		b.stages[strings.ToLower(words[2])] = b.image
	}
}

// define evaluates ARG or ENV.
func (b *dockerBuild) define(keyword string, words []string) {
	if keyword == "ENV" && len(words) > 0 && !strings.Contains(words[0], "=") {
		b.env[words[0]] = strings.Join(words[1:], " ")
		return
	}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		if keyword == "ENV" {
			b.env[name] = value
		} else {
			b.args[name] = cmp.Or(b.overrides[name], value, b.args[name])
		}
	}
}

// run records the programs that a RUN instruction compiles, copies or renames.
func (b *dockerBuild) run(argv []string) {
	s := newShell(b.image, "" /* hostname */)
	s.start(command{words: argv, env: b.variables(), dir: b.workDir})
	for _, c := range s.commands {
		if c.words[0] == "protoc" || len(c.words) > 1 && c.words[1] == "generate" {
			b.generator = c.words[0]
		}
		if call := parseGoCall(c); call != nil && call.verb != "run" {
			b.entries = append(b.entries, call.outputs(b.image, b.context)...)
		}
		if n := len(c.words); n >= 3 && oneOf(c.words[0], "cp mv ln install") {
			b.copy(b.image, []string{resolve(c.dir, c.words[n-2]), resolve(c.dir, c.words[n-1])})
		}
	}
}

// copy adds entries of another image. words holds patterns, and then the destination.
func (im *image) copy(from *image, words []string) {
	if len(words) < 2 {
		return
	}
	last := words[len(words)-1]
	destination := resolve(im.workDir, last)
	intoDir := strings.HasSuffix(last, "/") || destination == im.workDir || path.Base(last) == "bin"
	for _, pattern := range words[:len(words)-1] {
		pattern = resolve("/", pattern)
		for _, e := range slices.Concat(from.glob(pattern), from.entries) {
			matches, _ := path.Match(pattern, e.path)
			rest, inside := below(e.path, pattern)
			switch {
			case matches && intoDir && !isDir(e.source):
				e.path = path.Join(destination, path.Base(e.path))
			case matches:
				e.path = destination
			case inside:
				e.path = path.Join(destination, rest)
			default:
				continue
			}
			im.entries = append(im.entries, e)
		}
	}
}

// glob returns the project's files that match a pattern within a copied directory.
func (im *image) glob(pattern string) (entries []entry) {
	dir := im.source(path.Dir(pattern))
	if dir == "" || pattern == "/" {
		return nil
	}
	files, _ := filepath.Glob(path.Join(dir, path.Base(pattern))) // an invalid pattern matches nothing
	for _, file := range files {
		entries = append(entries, entry{path: path.Join(path.Dir(pattern), path.Base(file)), source: file})
	}
	return entries
}

// standaloneImage evaluates a Dockerfile whose context is unknown. The context is the nearest
// enclosing Go module, or else the root.
func (p *project) standaloneImage(dockerfile string) *image {
	context := path.Dir(dockerfile)
	for context != p.root && !isFile(path.Join(context, "go.mod")) {
		context = path.Dir(context)
	}
	return p.buildImage(readText(dockerfile), context, "", nil)
}
