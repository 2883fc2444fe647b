package main

import (
	"bytes"
	"cmp"
	"flag"
	"io"
	"os"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/formats"
)

// suggestionChecksMax bounds the checks that are run to verify and complete one suggested command.
const suggestionChecksMax = 32

// trySuggestion implements formats.Options.Try. If the history is refused with the given flags, it
// follows the suggestions of that refusal, depth first, until a command yields a verdict.
func (c *checkArgs) trySuggestion(flags []string) ([]string, error) {
	var refusal error
	pending := [][]string{flags}
	for checks := 0; len(pending) > 0 && checks < suggestionChecksMax; checks++ {
		next, err := c.checkWith(pending[0])
		if err == nil {
			return pending[0], nil
		}
		refusal = cmp.Or(refusal, err)
		pending = append(next, pending[1:]...)
	}
	return nil, refusal
}

// checkWith checks the same files with other flags, and prints nothing. If the history is refused,
// it returns the error and the flags of the new commands that the error suggests.
func (c *checkArgs) checkWith(flags []string) (suggested [][]string, err error) {
	fs := flag.NewFlagSet("check", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	other := checkArgs{flags: fs, opts: checker.Options{Parallel: checker.Parallel}}
	other.defineFlags(fs)
	if err := fs.Parse(flags); err != nil {
		return nil, err
	}
	if err := other.complete(c.files); err != nil {
		return nil, err
	}
	other.applyRunDefaults(io.Discard)
	other.read.Open = c.read.Open
	other.read.Try = func(next []string) ([]string, error) {
		suggested = append(suggested, next)
		return next, nil
	}
	if _, _, err = other.check(); err == nil {
		return nil, nil
	}
	return slices.DeleteFunc(suggested, func(next []string) bool {
		repeats := slices.Contains(flags, next[len(next)-1])
		return repeats || !strings.Contains(err.Error(), formats.Command(next, nil)+" ")
	}), err
}

// pipeCache holds the contents of the inputs that can be read only once, by name.
type pipeCache map[string][]byte

// open implements formats.Options.Open. It keeps standard input and pipes in memory, so that
// suggested commands can be tried on them.
func (p pipeCache) open(name string) (io.ReadCloser, error) {
	if data, cached := p[name]; cached {
		return io.NopCloser(bytes.NewReader(data)), nil
	}
	var err error
	switch {
	case name == "-":
		p[name], err = io.ReadAll(os.Stdin)
	case isSpecialFile(name):
		p[name], err = os.ReadFile(name)
	default:
		return os.Open(name)
	}
	return io.NopCloser(bytes.NewReader(p[name])), err
}

// isSpecialFile reports whether a file exists and is not a regular file.
func isSpecialFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.Mode().IsRegular()
}
