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

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/simproc/toolchain"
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

// instrumentation holds the changes that a build makes to a program. No source file is modified.
type instrumentation struct {
	// constants lists the constants to make adjustable.
	constants []Constant
	// coverTool is the path of Go's cover tool, or "" if the program does not record its blocks.
	coverTool string
	// moduleCache is GOMODCACHE in a build for simulated time, and otherwise "".
	moduleCache string

	// files holds, by path, the files that the build must replace or add.
	files map[string][]byte
	// replaces holds the directives that replace downloaded modules by links; see linkModule.
	replaces []string
	// failpoints holds the names of the failpoints.
	failpoints []string
	// blocks lists the blocks that the program records.
	blocks []harness.Block
}

// instrument returns the changes that make the program's failpoints call the hook, make its
// constants adjustable, and record its blocks. If they affect a downloaded module, the files
// include a go.mod or go.work file with replace directives.
func (p Program) instrument(o toolchain.Options, simulated bool) (*instrumentation, error) {
	packages, err := toolchain.List(o)
	if err != nil {
		return nil, err
	}
	in := &instrumentation{constants: p.Constants, files: map[string][]byte{}}
	if simulated {
		cache, err := goOutput(o, "env", "GOMODCACHE")
		if err != nil {
			return nil, err
		}
		in.moduleCache = strings.TrimSpace(string(cache))
	}
	if p.RecordsBlocks {
		in.coverTool, err = findCoverTool(o)
		if err != nil {
			return nil, err
		}
	}
	for _, pkg := range packages {
		main := packages[len(packages)-1] // a package follows its dependencies
		files, err := in.rewrite(pkg, p.RecordsBlocks && isOwn(pkg, main))
		if err != nil {
			return nil, err
		}
		if err := in.addFiles(pkg, files); err != nil {
			return nil, err
		}
	}
	if len(in.blocks) > BlocksMax {
		return nil, fmt.Errorf("too many blocks: %d (limit %d)", len(in.blocks), BlocksMax)
	}
	if len(in.replaces) > 0 {
		err = addDirectives(o, in.files, strings.Join(xslices.SortedSet(in.replaces), ""))
	}
	in.failpoints = xslices.SortedSet(in.failpoints)
	return in, err
}

// rewrite collects the failpoints and blocks of a package, and returns its changed and added files
// by name.
func (in *instrumentation) rewrite(p toolchain.Package, recordsBlocks bool) (map[string][]byte, error) {
	files := map[string][]byte{}
	first := len(in.blocks)
	for _, file := range slices.Concat(p.GoFiles, p.CgoFiles) {
		original, err := os.ReadFile(filepath.Join(p.Dir, file))
		if err != nil {
			return nil, err
		}
		text := original
		// Blocks come first, so that their positions are those of the original.
		if recordsBlocks && !slices.Contains(p.CgoFiles, file) {
			var blocks []harness.Block
			text, blocks, err = markBlocks(in.coverTool, p, file, text, len(in.blocks)-first)
			if err != nil {
				return nil, err
			}
			in.blocks = append(in.blocks, blocks...)
		}
		text, found, err := insertHooks(filepath.Join(p.Dir, file), text)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			in.failpoints = append(in.failpoints, found...)
			files["ordeal_hook.go"] = hookFor(p, hookSource)
		}
		if adjusted := adjustConstants(text, p.Name, in.constants); adjusted != nil {
			text = adjusted
			files["ordeal_constants.go"] = []byte("package " + p.Name + constantsHook)
		}
		if !bytes.Equal(text, original) {
			files[file] = text
		}
	}
	if count := len(in.blocks) - first; count > 0 {
		// The name sorts first. Otherwise the initializers that call instrumented functions would
		// wait for this file's variable, and run after those that follow them.
		files["0_ordeal_blocks.go"] = blocksHook(p, first, count)
	}
	return files, nil
}

// hookFor returns a file of package hook as a file of p.
func hookFor(p toolchain.Package, source string) []byte {
	return []byte(strings.Replace(source, "\npackage hook", "\npackage "+p.Name, 1))
}

// addFiles adds the result of rewrite to in.files.
func (in *instrumentation) addFiles(p toolchain.Package, files map[string][]byte) error {
	dir := p.Dir
	if len(files) > 0 && p.Downloaded() {
		m := p.Module
		link, err := in.linkModule(m)
		if err != nil {
			return err
		}
		// A module that predates go.mod files has one only in the download cache.
		goMod, err := os.ReadFile(m.GoMod)
		if err != nil {
			return err
		}
		in.files[filepath.Join(link, "go.mod")] = goMod
		dir = link + strings.TrimPrefix(dir, m.Dir)
		in.replaces = append(in.replaces, fmt.Sprintf("\nreplace %s %s => %q\n", m.Path, m.Version, link))
	}
	for name, text := range files {
		in.files[filepath.Join(dir, name)] = text
	}
	return nil
}

// insertHooks returns a source file with a call to the hook before each failpoint's comment, and
// the failpoints' names. Line numbers do not change, and a failpoint's own code remains a comment.
//
// For example, the line in the comment of failpointPattern becomes:
//
//	ordealFailpoint("beforeCommit") // gofail: var beforeCommit struct{}
func insertHooks(path string, source []byte) (text []byte, names []string, err error) {
	if !bytes.Contains(source, []byte("// gofail: var ")) {
		return source, nil, nil
	}
	text = slices.Clone(source)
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
// the keys of Go's build cache. For simulated time, it is even the same on all machines.
func (in *instrumentation) linkModule(m toolchain.Module) (string, error) {
	if in.moduleCache != "" {
		within, err := filepath.Rel(in.moduleCache, m.Dir)
		return filepath.Join(toolchain.ModuleCacheAlias, within), err
	}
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
