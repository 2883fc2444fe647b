package search

import (
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness/runs"
)

// A change that fails to fix a race usually only narrows it, within the functions that it has
// edited. The two executables show which those are: an edit almost always changes the size of a
// function's code, whereas an edit elsewhere changes only the addresses in it.

// editedFunctions returns the functions of a simulated server that differ from those of a recorded
// build, as world.Site names them. It returns none if that build was not kept.
func (vf verifier) editedFunctions(recorded runs.Build) (edited []string, _ error) {
	current := vf.identifyBuild()
	if !vf.SimulatesProcesses || len(current.Files) != len(recorded.Files) {
		return nil, nil
	}
	for i, file := range current.Files {
		old := recorded.Files[i]
		kept, err := keptPath(old)
		if file.OfTest || file.Hash == old.Hash || err != nil || !runs.Exists(kept) {
			continue
		}
		functions, err := differingFunctions(kept, file.Path)
		if err != nil {
			return nil, err
		}
		edited = append(edited, functions...)
	}
	return edited, nil
}

// differingFunctions returns the sorted functions of the Go executable at newPath that the one at
// oldPath lacks, or has with another size.
func differingFunctions(oldPath, newPath string) ([]string, error) {
	before, err := functionSizes(oldPath)
	if err != nil {
		return nil, err
	}
	after, err := functionSizes(newPath)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(after, func(function string, size uint64) bool { return before[function] == size })
	return slices.Sorted(maps.Keys(after)), nil
}

// functionSizes returns the bytes of code of each function in a Go executable, apart from those of
// the standard library. The size of a function includes its closures and its instantiations.
func functionSizes(path string) (map[string]uint64, error) {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return nil, err
	}
	modules := []string{"main", info.Main.Path}
	for _, dependency := range info.Deps {
		modules = append(modules, dependency.Path)
	}

	file, err := elf.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	symbols, err := file.Symbols()
	if err != nil {
		return nil, fmt.Errorf("read the symbols of %s: %w", path, err)
	}

	sizes := map[string]uint64{}
	for _, symbol := range symbols {
		isIn := func(module string) bool {
			rest, ok := strings.CutPrefix(symbol.Name, module)
			return ok && strings.IndexAny(rest, "./") == 0
		}
		if elf.ST_TYPE(symbol.Info) == elf.STT_FUNC && slices.ContainsFunc(modules, isIn) {
			sizes[siteFunction(symbol.Name)] += symbol.Size
		}
	}
	return sizes, nil
}

// symbolSuffix matches what the compiler appends to the name of a function: type arguments, or the
// mark of a closure, the body of a loop or a method value.
var symbolSuffix = regexp.MustCompile(`(\[|-range|-fm|\.(func|gowrap|deferwrap)\d).*`)

// siteFunction converts the name of a symbol to the form of world.Site.Function.
func siteFunction(symbol string) string {
	name := symbolSuffix.ReplaceAllString(symbol, "")
	return name[strings.LastIndex(name, "/")+1:]
}
