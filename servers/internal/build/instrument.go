package build

import (
	"bytes"
	"context"
	_ "embed" // for hookSource
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness/runs"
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
	// embedded holds the paths of the files that must stay as they are.
	embedded map[string]bool

	// changes holds the files that the build must replace or add.
	changes *toolchain.Changes
	// failpoints holds the names of the failpoints.
	failpoints []string
	// blocks lists the blocks that the program records.
	blocks []runs.Block
}

// instrument returns the changes that make the program's failpoints call the hook, make its
// constants adjustable, and record its blocks.
func (p Program) instrument(o toolchain.Options, simulated bool) (*instrumentation, error) {
	packages, err := toolchain.List(o)
	if err != nil {
		return nil, err
	}
	in := &instrumentation{constants: p.Constants, embedded: toolchain.Embedded(packages)}
	in.changes, err = toolchain.NewChanges(context.Background(), o, simulated)
	if err != nil {
		return nil, err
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
		for name, text := range files {
			if err := in.changes.Replace(pkg, name, text); err != nil {
				return nil, err
			}
		}
	}
	if len(in.blocks) > BlocksMax {
		return nil, fmt.Errorf("too many blocks: %d (limit %d)", len(in.blocks), BlocksMax)
	}
	in.failpoints = xslices.SortedSet(in.failpoints)
	return in, nil
}

// rewrite collects the failpoints and blocks of a package, and returns its changed and added files
// by name.
func (in *instrumentation) rewrite(p toolchain.Package, recordsBlocks bool) (map[string][]byte, error) {
	files := map[string][]byte{}
	first := len(in.blocks)
	for _, file := range slices.Concat(p.GoFiles, p.CgoFiles) {
		if in.embedded[filepath.Join(p.Dir, file)] {
			continue
		}
		source := in.changes.Source(filepath.Join(p.Dir, file))
		original, err := os.ReadFile(source)
		if err != nil {
			return nil, err
		}
		text := original
		// Blocks come first, so that their positions are those of the original.
		if recordsBlocks && !slices.Contains(p.CgoFiles, file) {
			var blocks []runs.Block
			text, blocks, err = markBlocks(in.coverTool, p, file, source, text, len(in.blocks)-first)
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
