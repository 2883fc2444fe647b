// Package disktest holds the tests that the power-loss models of packages disk and simproc share.
// Only tests use it. The cases are in cases.txt, which also describes their format. [Generate] adds
// random sequences of operations, whose results come from the real file system.
package disktest

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"ordeal/world"
)

// A Case is a sequence of file operations that ends in a power loss.
type Case struct {
	// Name is the rest of the line that starts the case in cases.txt.
	Name string
	// Scripts holds one script for each process; see Run. Each process but the last is killed.
	Scripts []string
	// SyncFails makes the first sync fail with EIO.
	SyncFails bool
	// Fault begins with the last process.
	Fault world.DiskFault
	// Outcomes lists the possible contents of the directory, in the format of Describe.
	Outcomes []string
	// Ext4 lists further outcomes that only real ext4 produces.
	Ext4 []string
	// Strict selects a disk that does not write content before a rename or a truncation.
	Strict bool
	// onlyStrict lists the outcomes in which only such a disk could have lost the content of the file f.
	onlyStrict []string
}

// Unforgiven returns the files whose loss a model must attribute to its strictness, given the outcome.
func (c *Case) Unforgiven(outcome string) []string {
	if slices.Contains(c.onlyStrict, outcome) {
		return []string{"f"}
	}
	return nil
}

//go:embed cases.txt
var table string

// faults holds the faults that a case can name.
var faults = map[string]world.DiskFault{
	"full":          {Full: true},
	"exhausted":     {NoDescriptors: true},
	"keeps-failing": {Fails: true, KeepsFailing: true},
}

// Cases returns all cases.
func Cases() (cases []*Case) {
	var c *Case
	for line := range strings.Lines(table) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch key {
		case "", "#":
		case "case":
			c = &Case{Name: value}
			cases = append(cases, c)
		case "run":
			c.Scripts = append(c.Scripts, value)
		case "sync-fails":
			c.SyncFails = true
		case "fault":
			if c.Fault = faults[value]; c.Fault == (world.DiskFault{}) {
				panic("disktest: unknown fault: " + value)
			}
		case "left":
			c.Outcomes = append(c.Outcomes, value)
		case "strict":
			c.Strict = true
		case "unforgiven":
			c.Outcomes = append(c.Outcomes, value)
			c.onlyStrict = append(c.onlyStrict, value)
		case "ext4":
			c.Ext4 = append(c.Ext4, value)
		default:
			panic("disktest: unknown line: " + line)
		}
	}
	return cases
}

// directoryMode is the mode with which scripts create directories.
const directoryMode = 0o700

// Describe lists the tree below dir in lexical order, for example "a/ a/f=text link->a/f". The mode
// of a directory follows its name if a script has changed it: "a/(777)".
func Describe(dir string) (string, error) {
	var entries []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		suffix, err := describeEntry(filepath.Join(dir, name), e)
		entries = append(entries, name+suffix)
		return err
	})
	return strings.Join(entries, " "), err
}

// describeEntry returns the text that follows the name of an entry in the result of Describe.
func describeEntry(path string, e fs.DirEntry) (string, error) {
	switch {
	case e.IsDir():
		info, err := e.Info()
		if err != nil || info.Mode().Perm() == directoryMode {
			return "/", err
		}
		return fmt.Sprintf("/(%o)", info.Mode().Perm()), nil
	case e.Type() == fs.ModeNamedPipe:
		return "|", nil
	case e.Type() == fs.ModeSymlink:
		target, err := os.Readlink(path)
		return "->" + target, err
	}
	content, err := describeContent(path)
	return "=" + content, err
}

const (
	// runMin is the length from which describeContent abbreviates a run of bytes.
	runMin = 10
	// dataMax bounds the data of a file, apart from its holes. Only a model that fills holes exceeds
	// it.
	dataMax = 32 << 20
)

// describeContent returns the content of a file with dots for zero bytes, and with a count for long
// runs of "a" or dots: "a{4096}". It does not read holes.
func describeContent(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return "", err
	}

	var text runs
	chunk := make([]byte, 1<<16)
	for offset, read := int64(0), 0; offset < size; {
		const seekData = 3 // on Linux
		dataOffset, err := f.Seek(offset, seekData)
		if errors.Is(err, syscall.ENXIO) {
			dataOffset = size // the rest is a hole
		} else if err != nil {
			return "", err
		}
		n, err := f.ReadAt(chunk, dataOffset)
		if err != nil && err != io.EOF {
			return "", err
		}
		if read += n; read > dataMax {
			return "", fmt.Errorf("the holes of %s were filled", path)
		}
		text.add('.', dataOffset-offset)
		for _, b := range chunk[:n] {
			text.add(cmp.Or(b, '.'), 1)
		}
		offset = dataOffset + int64(n)
	}
	text.flush()
	return text.String(), nil
}

// runs builds the result of describeContent.
type runs struct {
	strings.Builder
	// The current run consists of count times the byte last.
	last  byte
	count int64
}

// add appends n times the byte b.
func (r *runs) add(b byte, n int64) {
	if n > 0 && b != r.last {
		r.flush()
		r.last = b
	}
	r.count += n
}

// flush ends the current run.
func (r *runs) flush() {
	if r.count >= runMin && (r.last == 'a' || r.last == '.') {
		fmt.Fprintf(r, "%c{%d}", r.last, r.count)
	} else {
		r.Write(bytes.Repeat([]byte{r.last}, int(r.count)))
	}
	r.count = 0
}

// abbreviated matches a run of a letter, such as "a{4096}".
var abbreviated = regexp.MustCompile(`[a-z]\{\d+\}`)

// expand replaces abbreviated runs with their bytes.
func expand(text string) []byte {
	return []byte(abbreviated.ReplaceAllStringFunc(text, func(run string) string {
		return strings.Repeat(run[:1], int(number(strings.Trim(run[1:], "{}"))))
	}))
}

// number parses a decimal argument of a step. It panics on a malformed case.
func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}
