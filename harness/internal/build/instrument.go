package build

import (
	"bytes"
	_ "embed" // for hookSource
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"hash/crc32"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness/simproc/toolchain"
)

// hookSource is added to each package that has failpoints.
//
//go:embed _hook/hook.go
var hookSource string

// failpointsSuffix is appended to the path of an executable to name the file that lists its
// failpoints, one per line.
const failpointsSuffix = ".failpoints"

// Failpoints returns the sorted names of the failpoints that Build has compiled into an executable.
// It returns none for an executable from another source.
func Failpoints(executable string) []string {
	names, _ := os.ReadFile(executable + failpointsSuffix) // only Build writes this file
	return strings.Fields(string(names))
}

// failpointPattern matches a line that declares a failpoint in gofail's syntax.
//
// It captures the start of the comment, and the name:
//
//	// gofail: var beforeCommit struct{}
var failpointPattern = regexp.MustCompile(`(?m)^[ \t]+(// gofail: var (\w+) )`)

// instrument finds the failpoints in all packages of a program. It returns their names and, by
// path, the files that a build must replace or add to make them call the hook, and to make the
// constants adjustable. No source file is modified.
//
// A downloaded module is first replaced by a link to it; see linkModule. The files then include a
// go.mod or go.work file with the replace directives.
func instrument(o toolchain.Options, constants []Constant) (names []string, files map[string][]byte, err error) {
	packages, err := toolchain.List(o)
	if err != nil {
		return nil, nil, err
	}
	files = map[string][]byte{}
	var replaces []string
	for _, p := range packages {
		for _, file := range slices.Concat(p.GoFiles, p.CgoFiles) {
			text, found, err := insertHooks(filepath.Join(p.Dir, file))
			if err != nil {
				return nil, nil, err
			}
			adjusted := adjustConstants(text, p.Name, constants)
			if len(found) == 0 && adjusted == nil {
				continue
			}

			dir := p.Dir
			if p.Downloaded() {
				m := p.Module
				link, err := linkModule(m)
				if err != nil {
					return nil, nil, err
				}
				// A module that predates go.mod files has one only in the download cache.
				goMod, err := os.ReadFile(m.GoMod)
				if err != nil {
					return nil, nil, err
				}
				files[filepath.Join(link, "go.mod")] = goMod
				dir = link + strings.TrimPrefix(dir, m.Dir)
				replaces = append(replaces, fmt.Sprintf("\nreplace %s %s => %q\n", m.Path, m.Version, link))
			}

			if len(found) > 0 {
				hook := strings.Replace(hookSource, "\npackage hook", "\npackage "+p.Name, 1)
				files[filepath.Join(dir, "ordeal_hook.go")] = []byte(hook)
			}
			if adjusted != nil {
				text = adjusted
				files[filepath.Join(dir, "ordeal_constants.go")] = []byte("package " + p.Name + constantsHook)
			}
			names = append(names, found...)
			files[filepath.Join(dir, file)] = text
		}
	}
	if len(replaces) > 0 {
		err = addDirectives(o, files, strings.Join(sortedSet(replaces), ""))
	}
	return sortedSet(names), files, err
}

// sortedSet returns a sorted copy without duplicates.
func sortedSet(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

// insertHooks returns a source file with a call to the hook before each failpoint's comment, and
// the failpoints' names. Line numbers do not change, and a failpoint's own code remains a comment.
//
// For example, the line in the comment of failpointPattern becomes:
//
//	ordealFailpoint("beforeCommit") // gofail: var beforeCommit struct{}
func insertHooks(path string) (text []byte, names []string, err error) {
	text, err = os.ReadFile(path)
	if err != nil || !bytes.Contains(text, []byte("// gofail: var ")) {
		return text, nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	isComment := map[int]bool{} // by offset; the same text may be part of a string
	for _, group := range file.Comments {
		for _, c := range group.List {
			isComment[int(c.Pos()-file.FileStart)] = true
		}
	}
	// Insert from the end, so that the earlier offsets stay valid.
	for _, m := range slices.Backward(failpointPattern.FindAllSubmatchIndex(text, -1)) {
		// m has a start and an end offset for the match, for the comment, and for the name.
		commentStart := m[2]
		if !isComment[commentStart] {
			continue
		}
		name := string(text[m[4]:m[5]])
		names = append(names, name)
		call := fmt.Appendf(nil, "ordealFailpoint(%q) ", name)
		text = slices.Insert(text, commentStart, call...)
	}
	return text, names, nil
}

// linkModule returns a symbolic link to a downloaded module, because an overlay cannot replace
// files in the module cache. The link's path is stable, since it is part of the executable and of
// the keys of Go's build cache.
func linkModule(m toolchain.Module) (string, error) {
	checksum := fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(m.Dir)))
	dir, err := toolchain.CacheDir("modules", checksum, path.Dir(m.Path))
	if err != nil {
		return "", err
	}
	link := filepath.Join(dir, filepath.Base(m.Dir))
	if err := os.Symlink(m.Dir, link); !errors.Is(err, fs.ErrExist) {
		return link, err
	}
	return link, nil
}

// addDirectives adds the program's go.work file, or else its go.mod file, to files, with directives
// appended.
func addDirectives(o toolchain.Options, files map[string][]byte, directives string) error {
	var env struct{ GOWORK, GOMOD string }
	if err := goCommand(o, &env, "env", "-json", "GOWORK", "GOMOD"); err != nil {
		return err
	}
	file := env.GOMOD
	if filepath.IsAbs(env.GOWORK) { // otherwise it is "" or "off"
		file = env.GOWORK
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	files[file] = append(text, directives...)
	return nil
}
