package report

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// An issue is posted in public, and is read on other machines. Absolute paths of the tester's
// machine are useless there, and may reveal the names of users and projects. They occur in
// commands, options, stack traces, errors and log lines. Keys and URLs can look the same, so a path
// counts as local only if this machine has it, or if it is that of a source file.

var (
	// absolutePath captures the character before an absolute path, and the path.
	absolutePath = regexp.MustCompile(`(^|[^\w./…~@%-]|\\[nt]|(?:file|unix)://)((?:/[^\s/"'\x60:,;()\[\]{}<>=]+)+)`)
	// moduleFile matches a file in a module cache, from the domain of its module on.
	moduleFile = regexp.MustCompile(`/[\w-]+(?:\.[\w-]+)+(?:/[^/@]+)*@v\d[^/]*/.*`)
)

// sourceExtensions lists the files whose paths a compiler records, possibly on another machine.
var sourceExtensions = []string{".go", ".s", ".rs", ".c", ".cc", ".cpp", ".h"}

// kernelDirs lists the top-level directories whose paths are the same on every machine.
var kernelDirs = []string{"dev", "proc", "sys"}

// pathHider shortens local paths.
type pathHider struct {
	// dirs lists absolute directories of which no element may remain, the longest first.
	dirs []string
}

// newPathHider returns a hider that also knows the given directories to be local.
func newPathHider(dirs []string) pathHider {
	home, _ := os.UserHomeDir() // "" if it is unknown
	working, _ := os.Getwd()
	dirs = xslices.Map(slices.Concat(dirs, []string{home, working, os.TempDir()}), path.Clean)
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !path.IsAbs(dir) || dir == "/" })
	slices.SortFunc(dirs, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	return pathHider{dirs: slices.Compact(dirs)}
}

// hide returns text with an ellipsis in place of the leading directories of each local path. A file
// of a Go module keeps its path from the module's name on.
func (h pathHider) hide(text string) string {
	// absolutePath would match only a part of a directory with a space or a parenthesis.
	for _, dir := range h.dirs {
		if absolutePath.FindString(dir) != dir {
			text = strings.ReplaceAll(text, dir, "…")
		}
	}
	return absolutePath.ReplaceAllStringFunc(text, func(match string) string {
		parts := absolutePath.FindStringSubmatch(match)
		return parts[1] + h.shorten(parts[2])
	})
}

// shorten returns what an issue shows of an absolute path.
func (h pathHider) shorten(name string) string {
	if inModule := moduleFile.FindString(name); inModule != "" {
		return inModule[1:]
	}
	rest, isLocal := name, isLocalPath(name)
	for _, dir := range h.dirs {
		if below, ok := strings.CutPrefix(name+"/", dir+"/"); ok {
			rest, isLocal = below, true
			break
		}
	}
	if !isLocal {
		return name
	}
	elements := strings.FieldsFunc(rest, func(r rune) bool { return r == '/' })
	// In a path outside the known directories, the first two elements are the most private.
	if rest == name {
		elements = elements[min(2, len(elements)-1):]
	}
	// A source file keeps the directory of its package. Other directories have random or private
	// names.
	kept := 1
	if isSourceFile(name) {
		kept = 2
	}
	return path.Join("…", path.Join(tail(elements, kept)...))
}

// isSourceFile reports whether a path has one of the sourceExtensions.
func isSourceFile(name string) bool { return slices.Contains(sourceExtensions, path.Ext(name)) }

// isLocalPath reports whether an absolute path is that of a source file, or begins with two
// elements that exist on this machine.
func isLocalPath(name string) bool {
	elements := strings.Split(name, "/")[1:]
	if len(elements) < 2 || slices.Contains(kernelDirs, elements[0]) {
		return false
	}
	if isSourceFile(name) {
		return true
	}
	second := strings.TrimRight(strings.ReplaceAll(elements[1], `\`, ""), ".") // without Markdown and punctuation
	if strings.HasSuffix(second, "…") {
		second = "" // the text was cut here
	}
	_, err := os.Lstat(path.Join("/", elements[0], second))
	return !os.IsNotExist(err)
}

// commandPath captures the start of a word or of a flag's value, and the path there, if it is
// absolute or leaves the working directory. A path with spaces is in single quotes.
var commandPath = regexp.MustCompile(`(')((?:\.\.)?/(?:[^']|'\\'')*)|(^|[\s=,])((?:\.\.)?/[^\s',]*)`)

// portableCommand returns a command, or an option, with the last element of each local path in
// place of the path. It also returns those elements, and the directories that it has removed.
func (h pathHider) portableCommand(command string) (portable string, files, dirs []string) {
	portable = commandPath.ReplaceAllStringFunc(command, func(match string) string {
		parts := commandPath.FindStringSubmatch(match)
		before, name := parts[1]+parts[3], parts[2]+parts[4]
		if path.IsAbs(name) && h.hide(name) == name {
			return match
		}
		files = append(files, path.Base(name))
		dirs = append(dirs, path.Dir(name))
		return before + "./" + path.Base(name)
	})
	return portable, files, dirs
}
