// Package disktest holds the test cases that the power-loss models of packages disk and simproc
// share. Only tests use it. The cases are in cases.txt, which also describes their format.
package disktest

import (
	_ "embed"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// A Case is a sequence of file operations that ends in a power loss.
type Case struct {
	// Name is the rest of the line that starts the case in cases.txt.
	Name string
	// Scripts holds one script for each process; see Run. Each process but the last is killed.
	Scripts []string
	// SyncFails makes the first sync fail with EIO.
	SyncFails bool
	// Outcomes lists the possible contents of the directory, in the format of Describe.
	Outcomes []string
	// Ext4 lists further outcomes that only real ext4 produces.
	Ext4 []string
}

//go:embed cases.txt
var table string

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
		case "left":
			c.Outcomes = append(c.Outcomes, value)
		case "ext4":
			c.Ext4 = append(c.Ext4, value)
		default:
			panic("disktest: unknown line: " + line)
		}
	}
	return cases
}

// Describe lists the tree below dir in lexical order, for example "a/ a/f=text link->a/f".
func Describe(dir string) (string, error) {
	var entries []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case e.IsDir():
			entries = append(entries, name+"/")
		case e.Type() == fs.ModeSymlink:
			var target string
			target, err = os.Readlink(filepath.Join(dir, name))
			entries = append(entries, name+"->"+target)
		default:
			var content []byte
			content, err = os.ReadFile(filepath.Join(dir, name))
			entries = append(entries, name+"="+abbreviate(string(content)))
		}
		return err
	})
	return strings.Join(entries, " "), err
}

var (
	// longRun matches the runs that abbreviate shortens.
	longRun = regexp.MustCompile(`a{10,}|\.{10,}`)
	// abbreviated matches the runs that expand restores.
	abbreviated = regexp.MustCompile(`a\{\d+\}`)
)

// abbreviate replaces zero bytes with dots, and long runs of "a" or dots with a count: "a{4096}".
func abbreviate(content string) string {
	return longRun.ReplaceAllStringFunc(strings.ReplaceAll(content, "\x00", "."), func(run string) string {
		return fmt.Sprintf("%c{%d}", run[0], len(run))
	})
}

// expand replaces abbreviated runs of "a" with their bytes.
func expand(text string) []byte {
	return []byte(abbreviated.ReplaceAllStringFunc(text, func(run string) string {
		return strings.Repeat("a", int(number(strings.Trim(run, "a{}"))))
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
