package scaffold

import (
	"cmp"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// section is the key of ordeal.yaml to which a text belongs.
type section string

const (
	startSection section = "start" // the arguments of the program
	envSection   section = "env"   // the value of a variable
	fileSection  section = "files" // the content of a file
)

// location identifies one of the texts that configure a node.
type location struct {
	// section is the kind of the text.
	section section
	// name is the name of the variable or the file, and "" for the arguments.
	name string
}

// sortedLocations returns the keys of a map, with the arguments first.
func sortedLocations[V any](m map[location]V) []location {
	return slices.SortedFunc(maps.Keys(m), func(a, b location) int {
		return strings.Compare(a.name+" "+string(a.section), b.name+" "+string(b.section))
	})
}

var (
	// flagKey captures a flag in a command line.
	flagKey = regexp.MustCompile(`(?:^|\s)'?--?([A-Za-z][\w.-]*)`)
	// fileKey captures a key in a configuration file.
	fileKey = regexp.MustCompile(`(?m)(?:^[ \t-]*|[{,]\s+|")([A-Za-z][\w.-]*)(?:":|:\s|\s*=)`)
)

// keys returns, for each byte of text, the variable, flag or configuration key to whose value the
// byte belongs. A key is in lower case, and is "" if there is none.
func (l location) keys(text string) []string {
	if l.section == envSection {
		return slices.Repeat([]string{strings.ToLower(l.name)}, len(text))
	}
	pattern := fileKey
	if l.section == startSection {
		pattern = flagKey
	}
	keys := make([]string, len(text)+1)
	for _, m := range pattern.FindAllStringSubmatchIndex(text, -1) {
		keys[m[1]] = strings.ToLower(text[m[2]:m[3]])
	}
	for i := 1; i < len(keys); i++ {
		keys[i] = cmp.Or(keys[i], keys[i-1])
	}
	return keys
}

// relocation rewrites the paths of one container in terms of $DIR and $SRC.
type relocation struct {
	// container receives the notes.
	*container
	// deployment provides the host names that a configuration file may contain.
	deployment *deployment
	// texts holds the results, in which dollar signs of the input are escaped.
	texts map[location]string
	// dataDirs maps the directories that the program writes to their replacements.
	dataDirs map[string]string
	// used lists the absolute paths that the texts mention.
	used []string
	// reserved maps the names in $DIR that cannot be changed to paths in the container.
	reserved map[string]string
	// assigned maps the other names in $DIR to paths in the container.
	assigned map[string]string
}

// relocate returns the arguments, variables and configuration files of c, with paths replaced.
func (d *deployment) relocate(c *container) map[location]string {
	// The first pass only collects the reserved names, so that the second can avoid all of them.
	reserved := map[string]string{}
	before := slices.Clone(c.notes)
	d.relocateOnce(c, reserved)
	c.notes = before
	return d.relocateOnce(c, reserved)
}

// relocateOnce is one pass of relocate. It adds to reserved.
func (d *deployment) relocateOnce(c *container, reserved map[string]string) map[location]string {
	r := relocation{
		container:  c,
		deployment: d,
		texts:      map[location]string{},
		dataDirs:   map[string]string{},
		reserved:   reserved,
		assigned:   map[string]string{},
	}
	var words []string
	for _, arg := range c.args {
		words = append(words, quoteWord(arg))
	}
	r.add(location{section: startSection}, strings.Join(words, " "))
	for _, name := range slices.Sorted(maps.Keys(c.env)) {
		onlyForShell := c.expanded[name] && c.build != nil && !c.project.mentions(`"`+name+`"`)
		if !onlyForShell {
			r.add(location{section: envSection, name: name}, c.env[name])
		}
	}
	if slices.Contains(c.args, "-m") && strings.HasPrefix(c.bin, "python") && c.env["PYTHONPATH"] == "" {
		modules := cmp.Or(c.source(c.workDir), c.project.root)
		r.texts[location{section: envSection, name: "PYTHONPATH"}] = r.sourcePath(modules)
	}
	r.addImplicitFiles()
	for _, mount := range slices.Concat(c.inputs, c.volumes) {
		rest, inWorkDir := below(mount, c.workDir)
		isData := slices.Contains(c.volumes, mount)
		switch {
		case r.uses(mount) || mount == c.workDir || path.Ext(mount) == ".sh":
		case r.isSecret(mount) && r.source(mount) != "":
			c.notes.add(secretPathNote, mount, r.sourcePath(r.source(mount)))
		case isData && inWorkDir && c.workDir != "/" && !c.project.mentions(`"`+mount):
			// The program finds the directory by a relative path, and may expect it to exist.
			if stem(rest) == rest {
				r.createDir(rest[1:])
			}
		case isData:
			c.notes.add("no option names the volume %s; make the program keep that data in $DIR", stem(mount))
		default:
			c.notes.add("no option names the mount %s; if it is needed, use files or a path in $SRC", mount)
		}
	}
	return r.texts
}

// needsQuotes matches the arguments that a start command would split or reject.
var needsQuotes = regexp.MustCompile(`^$|[\s'"<>]|^[&|;]+$`)

// quoteWord returns an argument as one word of a start command.
func quoteWord(word string) string {
	if !needsQuotes.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'"'"'`) + "'"
}

// uses reports whether a text mentions a path that contains mount or is inside it.
func (r *relocation) uses(mount string) bool {
	return slices.ContainsFunc(r.used, func(file string) bool {
		_, inside := below(file, mount)
		_, contains := below(mount, file)
		return inside || contains
	})
}

var (
	// pathWord captures a word that may be a path.
	pathWord = regexp.MustCompile(`(?:(?:file|unix|sqlite3?):(?://)?|^|[\s='",])([\w./-]+)`)
	// dataKey matches the names of options and directories for data that a program writes.
	dataKey = regexp.MustCompile(`(?i)data|dir$|folder|wal|db|stor|snap|state|logs?\b|log.?(file|path)|persist`)
	// dataPath matches conventional paths of data.
	dataPath = regexp.MustCompile(`^/(data|var|tmp|mnt|srv)\b`)
	// likelyDataPath matches paths that hold data unless inputKey indicates otherwise.
	likelyDataPath = regexp.MustCompile(`^/(root|home|[\w.-]*data[\d_-]*)(/|$)`)
	// inputKey matches the names of options and paths for input, or for parts of a URL.
	inputKey = regexp.MustCompile(`(?i)conf|cert|tls|ssl|secret|keys?\b|\.(pem|crt|py|js|jar|sh)$|static|asset|` +
		`template|migration|schema|plugin|public|web|www|(python|class)path|prefix|route|endpoint|url`)
	// inputPath matches conventional paths of files that a program reads.
	inputPath = regexp.MustCompile(`^/(etc|usr|opt|app|run)/|^/.*\.\w+$`)
	// goString captures a string literal that may be a path.
	goString = regexp.MustCompile(`"([\w./-]+)"`)
)

// isConfig reports whether a file has the extension of a configuration file.
func isConfig(file string) bool {
	return oneOf(path.Ext(file), ".yaml .yml .json .toml .conf .cfg .ini .properties .hcl .xml .txt")
}

// add records a text with its paths replaced.
func (r *relocation) add(at location, text string) {
	r.texts[at] = "" // ends the recursion if a file names itself
	text = strings.ReplaceAll(text, "$", "$$")
	var out strings.Builder
	end := 0
	keys := at.keys(text)
	for _, m := range pathWord.FindAllStringSubmatchIndex(text, -1) {
		word := text[m[2]:m[3]]
		if strings.ContainsAny(word, "./") && strings.Trim(word, "./") != "" && !strings.HasPrefix(word, "//") {
			out.WriteString(text[end:m[2]])
			out.WriteString(r.replace(word, keys[m[2]]))
			end = m[3]
		}
	}
	r.texts[at] = out.String() + text[end:]
}

// replace returns the replacement of a word that may be a path, and is the value of key.
func (r *relocation) replace(word, key string) string {
	file := resolve(r.workDir, word)
	r.used = append(r.used, file)
	source := r.source(file)
	slash := word[len(strings.TrimRight(word, "/")):]
	volume := ""
	for _, dir := range slices.Concat(r.volumes, slices.Sorted(maps.Keys(r.dataDirs))) {
		if _, ok := below(file, dir); ok && volume == "" {
			volume = dir
		}
	}
	isData := volume != "" || dataKey.MatchString(strings.TrimSuffix(key, "dir")+" "+path.Base(file))
	switch {
	case r.isSecret(file) && source == "":
		r.notes.add("the secret %s is not a file in the project; replace its path", word)
	case r.isSecret(file):
		if isConfig(source) {
			r.notes.add(unchangedNote, r.project.relative(source))
		}
		return r.sourcePath(source)
	case isFile(source) && r.needsTemplate(source):
		name := strings.TrimLeft(stem(strings.TrimSuffix(path.Base(file), path.Ext(file))), ".") + path.Ext(file)
		name = r.uniqueName(name, file)
		r.addFile(name, source)
		return "$DIR/" + name
	case source != "" && !r.isWritten(file, key, isData):
		if isDir(source) || isData && !isConfig(file) {
			r.notes.add("%s is shared by all nodes and runs; if the program writes to it, use $DIR",
				r.sourcePath(source))
		}
		return r.sourcePath(source) + slash
	case filepath.IsLocal(word):
		if isConfig(word) && !isData || oneOf(path.Ext(word), ".jar .dll .js .so") {
			r.notes.add("%s was not found in the project; provide it with files or a path in $SRC", word)
		}
		if name := path.Clean(word); isDir(source) && stem(name) == name {
			r.createDir(name)
		}
		r.noteEmptied(source)
		r.reserve(path.Clean(word), file)
		return word
	case volume != "":
		result := r.dataDir(volume) + strings.TrimPrefix(file, volume)
		if r.dataDirs[volume] == "$DIR" && file != volume {
			r.reserve(strings.TrimPrefix(result, "$DIR/"), file)
		}
		return result + slash
	case oneOf(file, "/dev/null /dev/stdin /dev/stdout /dev/stderr /dev/random /dev/urandom"):
	case !strings.HasPrefix(file, "/dev/") && (source != "" || holdsData(file, key)):
		r.noteEmptied(source)
		hasExtension := path.Ext(strings.TrimPrefix(path.Base(file), ".")) != ""
		if !isDir(source) && (hasExtension || strings.Contains(key, "file")) {
			return "$DIR/" + r.uniqueName(path.Base(file), file)
		}
		return r.dataDir(file) + slash
	case inputPath.MatchString(file):
		r.notes.add("%s is a path in the container; replace it with one in $DIR or $SRC", word)
	default:
		r.notes.add("%s is unchanged; if it is a file or directory, use a path in $DIR or $SRC", word)
	}
	return word
}

// unchangedNote is the format of the note about a configuration file that is read from $SRC.
const unchangedNote = "%s is used unchanged; check its addresses and paths"

// secretPathNote is the format of the note about a secret that the program finds by itself.
const secretPathNote = "no option names the secret %s; pass %s to the program"

// sourcePath returns the path in $SRC of a file of the project.
func (r *relocation) sourcePath(source string) string { return "$SRC" + r.project.relative(source)[1:] }

// isSecret reports whether a file of the container is a Compose secret or a copy of one.
func (r *relocation) isSecret(file string) bool {
	return slices.Contains(r.secrets, file) || slices.Contains(r.secretSources, r.source(file))
}

// holdsData reports whether an absolute path, or the key that names it, suggests data.
func holdsData(file, key string) bool {
	return dataKey.MatchString(key) || dataPath.MatchString(file) ||
		likelyDataPath.MatchString(file) && !isConfig(file) && !inputKey.MatchString(key+" "+path.Base(file))
}

// isWritten reports whether the program probably writes a file or directory that comes from the
// project. isData is set if its name or its volume suggests so.
func (r *relocation) isWritten(file, key string, isData bool) bool {
	isMount := slices.Contains(r.inputs, file)
	switch {
	case slices.Contains(r.readOnly, file):
		return false
	case isFile(r.source(file)):
		return oneOf(path.Ext(file), ".db .wal .log .aof") || isData && !isMount && dataKey.MatchString(key)
	case inputKey.MatchString(key + " " + path.Base(file)):
		return isData && !isMount
	}
	return isData || holdsData(file, key)
}

// noteEmptied reports that a path in $DIR replaces source, unless source is "".
func (r *relocation) noteEmptied(source string) {
	if source != "" {
		r.notes.add("assumed that %s is data, which starts empty in $DIR; if it is input, use $SRC",
			r.project.relative(source))
	}
}

// reserve records that a file of the container has a name in $DIR that cannot be changed.
func (r *relocation) reserve(name, file string) {
	if other := r.reserved[name]; other != "" && other != file {
		r.notes.add("%s and %s are both $DIR/%s; rename one of them", other, file, name)
		return
	}
	r.reserved[name] = file
}

// uniqueName returns a name in $DIR for a file of the container. It adds underscores to name until
// no other file has it.
func (r *relocation) uniqueName(name, file string) string {
	extension := path.Ext(name)
	for name == "" || cmp.Or(r.reserved[name], r.assigned[name], file) != file {
		name = strings.TrimSuffix(name, extension) + "_" + extension
	}
	r.assigned[name] = file
	return name
}

// dataDir returns the replacement of a directory for data. The first becomes $DIR itself.
func (r *relocation) dataDir(dir string) string {
	if len(r.dataDirs) == 0 {
		r.dataDirs[dir] = "$DIR"
	}
	if r.dataDirs[dir] == "" {
		name := r.uniqueName(stem(path.Base(dir)), dir)
		r.dataDirs[dir] = "$DIR/" + name
		if slices.Contains(r.volumes, dir) || isDir(r.source(dir)) {
			r.createDir(name)
		}
	}
	return r.dataDirs[dir]
}

// createDir ensures that a subdirectory of $DIR exists, as a mount point would.
func (r *relocation) createDir(name string) {
	r.texts[location{section: fileSection, name: path.Join(name, ".keep")}] = ""
}

// configBytesMax is the size of the largest file that is copied into ordeal.yaml.
const configBytesMax = 16 << 10
