package delve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// location is a line of source code, with the addresses of its copies.
type location struct {
	File string
	Line int
	PCs  []uint64
}

// errOtherProgram is wrapped by the error for a file or a function that a program lacks. Another program of
// the same system may have it.
var errOtherProgram = errors.New("the program has no")

// linesSearched is the number of lines, in each direction, that locate searches for one with code.
const linesSearched = 200

// locate returns the location that the user has named, as FILE:LINE or as a function. FILE is any end of a
// path. The error names the nearest valid choice.
func (s *server) locate(text string) (location, error) {
	file, digits, _ := strings.Cut(text, ":")
	line, err := strconv.Atoi(digits)
	if err != nil || !strings.HasSuffix(file, ".go") {
		return s.locateFunction(text)
	}
	if file, err = s.resolveFile(file); err != nil {
		return location{}, err
	}
	for distance := range linesSearched {
		for _, candidate := range []int{line + distance, line - distance} {
			l, err := s.find(fmt.Sprintf("%s:%d", file, candidate))
			switch {
			case err == nil && distance == 0:
				return l, nil
			case err == nil:
				return location{}, fmt.Errorf("line %d has no code (the nearest line with code is %d)", line, candidate)
			case !errors.As(err, new(rejection)):
				return location{}, err
			}
		}
	}
	return location{}, fmt.Errorf("%s has no code within %d lines of line %d", file, linesSearched, line)
}

// find returns the location that Delve finds for a text.
func (s *server) find(text string) (location, error) {
	var result struct{ Locations []location }
	if err := s.call("FindLocation", object{"Scope": currentScope, "Loc": text}, &result); err != nil {
		return location{}, err
	}
	if len(result.Locations) == 0 || len(result.Locations[0].PCs) == 0 {
		return location{}, rejection("no code at " + text)
	}
	return result.Locations[0], nil
}

// choicesListedMax bounds the files that an error lists.
const choicesListedMax = 6

// resolveFile returns the name of the only source file whose name or path ends with the given elements.
func (s *server) resolveFile(end string) (string, error) {
	var result struct{ Sources []string }
	if err := s.call("ListSources", object{}, &result); err != nil {
		return "", err
	}
	local, _ := filepath.Abs(end) // no file has an empty path
	isLocal := func(name string) bool { return s.process.sourcePath(name) == local }
	if name := xslices.Find(result.Sources, isLocal); name != "" {
		return name, nil
	}
	end = strings.TrimPrefix(end, "./")
	matches := xslices.Filter(result.Sources, func(name string) bool {
		return strings.HasSuffix("/"+name, "/"+end) || strings.HasSuffix(s.process.sourcePath(name), "/"+end)
	})
	// A user who names cache.go does not mean that of crypto/tls.
	workDir, _ := os.Getwd()
	isOwn := func(name string) bool { return strings.HasPrefix(s.process.sourcePath(name), workDir+"/") }
	if own := xslices.Filter(matches, isOwn); len(own) > 0 {
		matches = own
	}
	elements := strings.Count(end, "/") + 1
	switch {
	case len(matches) == 1:
		return matches[0], nil
	case len(matches) == 0:
		ends := xslices.Map(result.Sources, func(path string) string { return lastElements(path, elements) })
		return "", fmt.Errorf("%w file %s%s", errOtherProgram, end, phrase.SuggestNearest(end, ends))
	}
	// The user's own files usually have the shortest paths.
	slices.SortStableFunc(matches, func(a, b string) int { return len(a) - len(b) })
	return "", fmt.Errorf("%d files are named %s; give more of the path of one, such as %s", len(matches), end,
		strings.Join(matches[:min(len(matches), choicesListedMax)], " or "))
}

// lastElements returns the last n elements of a path.
func lastElements(path string, n int) string {
	elements := strings.Split(path, "/")
	return strings.Join(elements[max(0, len(elements)-n):], "/")
}

// locateFunction is locate for anything but a line of a Go file.
func (s *server) locateFunction(name string) (location, error) {
	l, err := s.find(name)
	if err == nil || !strings.Contains(err.Error(), "not found") {
		return l, err
	}
	var result struct{ Funcs []string }
	if err := s.call("ListFunctions", object{}, &result); err != nil {
		return location{}, err
	}
	names := xslices.Map(result.Funcs, func(full string) string {
		if !strings.Contains(name, ".") {
			return full[strings.LastIndex(full, ".")+1:]
		}
		return lastElements(full, 1)
	})
	return location{}, fmt.Errorf("%w function %s%s", errOtherProgram, name, phrase.SuggestNearest(name, names))
}

// breakAt sets a breakpoint with a condition, which may be "", and returns its ID.
func (s *server) breakAt(l location, condition string) (int, error) {
	var result struct{ Breakpoint struct{ ID int } }
	err := s.call("CreateBreakpoint", object{"Breakpoint": object{"addrs": l.PCs, "Cond": condition}}, &result)
	return result.Breakpoint.ID, err
}

// clearBreakpoint removes a breakpoint.
func (s *server) clearBreakpoint(id int) error {
	return s.call("ClearBreakpoint", object{"Id": id}, nil)
}
