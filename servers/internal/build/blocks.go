package build

import (
	"bytes"
	_ "embed" // for blocksHookSource
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strconv"
	"strings"

	"ordeal/harness/runs"
	"ordeal/simproc/toolchain"
)

// A program that records its blocks sets one byte of a shared, memory-mapped file in each basic
// block. `go build -cover` is no substitute: it ignores overlays, and loses the counters of a
// process that is killed.
const (
	// BlocksVariable is the environment variable with the path of that file, which must have BlocksMax
	// bytes. Byte i belongs to element i of the result of Blocks.
	BlocksVariable = "ORDEAL_BLOCKS"
	// BlocksMax bounds the number of blocks in a program.
	BlocksMax = 1 << 20
	// blocksSuffix is appended to the path of an executable to name the file that lists its blocks.
	blocksSuffix = ".blocks"
)

// blocksHookSource is added to each package whose blocks are recorded.
//
//go:embed _hook/blocks.go
var blocksHookSource string

// Blocks returns the blocks that an executable records, ordered by package. It returns none unless
// Build has instrumented the executable; see Program.RecordsBlocks.
func Blocks(executable string) (blocks []runs.Block, err error) {
	text, err := os.ReadFile(executable + blocksSuffix)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &blocks)
	return blocks, err
}

// isOwn reports whether a package is part of the same project as a main package, rather than a
// library of others. That holds for source outside of the module cache and the vendor directory,
// and for modules whose paths start with the same two elements, such as go.etcd.io/etcd.
func isOwn(p, main toolchain.Package) bool {
	project := func(m toolchain.Module) string {
		elements := strings.Split(m.Path, "/")
		return path.Join(elements[:min(2, len(elements))]...)
	}
	local := p.Module.Dir != "" && !p.Downloaded()
	return local || project(p.Module) == project(main.Module)
}

// findCoverTool returns the path of Go's cover tool, which is much faster to start directly than
// through the go command.
func findCoverTool(o toolchain.Options) (string, error) {
	out, err := goOutput(o, "tool", "-n", "cover")
	return strings.TrimSpace(string(out)), err
}

var (
	// generatedPattern matches the standard comment of a generated file.
	generatedPattern = regexp.MustCompile(`(?m)^// Code generated .* DO NOT EDIT\.$`)
	// counterPattern matches a counter that the cover tool has inserted, and captures its index.
	counterPattern = regexp.MustCompile(`ordealBlocks\.Count\[(\d+)\]`)
	// positionPattern matches a row of the tool's table of positions. It captures the first line, the
	// last line, and the two columns, with the last one in the upper 16 bits.
	positionPattern = regexp.MustCompile(`(?m)^\t\t(\d+), (\d+), (0x[0-9a-f]+), //`)
	// statementsPattern matches a row of the tool's table of statement counts.
	statementsPattern = regexp.MustCompile(`(?m)^\t\t(\d+), //`)
)

// markBlocks returns the text of a package's file with a statement at the start of each block that
// records it, and those blocks. source is the path from which the text was read. first is the number of
// blocks in the package's earlier files. Line numbers do not change. A generated file is returned as it is.
func markBlocks(tool string, p toolchain.Package, file, source string, text []byte, first int) (
	marked []byte, blocks []runs.Block, err error,
) {
	if generatedPattern.Match(text) {
		return text, nil, nil
	}
	out, err := exec.Command(tool, "-mode=set", "-var=ordealBlocks", source).CombinedOutput()
	if err != nil {
		return nil, nil, fmt.Errorf("go tool cover: %w: %s", err, out)
	}
	// The output consists of a line directive, the source, and a variable with the tables.
	_, out, _ = bytes.Cut(out, []byte("\n"))
	marked, tables, found := bytes.Cut(out, []byte("\nvar ordealBlocks = struct {"))
	positions := positionPattern.FindAllSubmatch(tables, -1)
	statements := statementsPattern.FindAllSubmatch(tables, -1)
	if !found || len(positions) != len(statements) {
		return nil, nil, fmt.Errorf("go tool cover: unrecognized output for %s", file)
	}

	number := func(digits []byte) int {
		n, _ := strconv.ParseInt(string(digits), 0, 64) // the patterns capture only numbers
		return int(n)
	}
	lines := strings.Split(string(text), "\n")
	for i, position := range positions {
		from := number(position[1])
		to := number(position[2])
		columns := number(position[3])
		b := runs.Block{
			File:       path.Join(p.ImportPath, file),
			Range:      fmt.Sprintf("%d.%d,%d.%d", from, columns&0xffff, to, columns>>16),
			Statements: number(statements[i][1]),
		}
		if from <= to && to <= len(lines) { // line directives can refer to another file
			b.Source = strings.Join(lines[from-1:to], "\n")
		}
		blocks = append(blocks, b)
	}
	return counterPattern.ReplaceAll(marked, fmt.Appendf(nil, "ordealBlocks[%d+$1]", first)), blocks, nil
}

// blocksHook returns the file to add to a package with count blocks, which follow the first blocks
// of the program.
func blocksHook(p toolchain.Package, first, count int) []byte {
	const constants = "\nconst ordealFirstBlock = %d\nconst ordealBlockCount = %d\n"
	return fmt.Appendf(hookFor(p, blocksHookSource), constants, first, count)
}
