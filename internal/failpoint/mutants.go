package failpoint

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Mutants are small mistakes that a machine makes in Go code. Each is a text in the format of planted bugs, so that many
// are compiled into one program and switched on by name. They are made from the syntax alone, so the compiler refuses
// some of them, such as a shifted comparison of strings that leaves a variable unused; it names the mutant then.

// MutantFolder begins the paths under which BuildWith and the compiler know mutants. There is no such folder.
const MutantFolder = "mutants"

// Operator is a kind of mistake.
type Operator string

// All operators.
const (
	// Negate has a condition say the opposite.
	Negate Operator = "negate"
	// Shift moves a comparison by one: < for <=.
	Shift Operator = "shift"
	// AndOr takes && for ||, and || for &&.
	AndOr Operator = "and-or"
	// Drop leaves a statement out.
	Drop Operator = "drop"
	// Swap exchanges two neighbouring statements.
	Swap Operator = "swap"
	// Uncheck goes on after an error.
	Uncheck Operator = "uncheck"
)

// Operators returns all operators in their order.
func Operators() []Operator { return []Operator{Negate, Shift, AndOr, Drop, Swap, Uncheck} }

// MutantPackages are those that a cluster under test consists of, as paths from the module's root.
func MutantPackages() []string {
	return []string{"store", "raft", "engine", "internal/engine/wal", "pd", "pd/core", "pd/schedule"}
}

// Mutant is one mistake.
type Mutant struct {
	// Name says where it is, and is that of a planted bug.
	Name     string   `json:"name"`
	Operator Operator `json:"operator"`
	// Package and File are paths from the module's root. Line is the first line that is not the same, from 1.
	Package string `json:"package"`
	File    string `json:"file"`
	Line    int    `json:"line"`
	// Old are the lines that are not the same, and New what they become.
	Old []string `json:"old"`
	New []string `json:"new,omitempty"`
	// Text is the mutant as a planted bug: what a file in BugFolder would say.
	Text string `json:"text"`
}

// Path is the name by which the compiler knows the mutant.
func (m *Mutant) Path() string { return path.Join(MutantFolder, m.Name+".txt") }

// FindMutants returns all mutants of some packages, in the order of their files and lines. root is the module's.
func FindMutants(root string, packages []string) (all []*Mutant, err error) {
	for _, pkg := range packages {
		files, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(pkg), "*.go"))
		if err != nil {
			return nil, err
		}
		for _, name := range files {
			if unwatched(filepath.Base(name)) {
				continue
			}
			text, err := os.ReadFile(name)
			if err != nil {
				return nil, err
			}
			found, err := inFile(path.Join(pkg, filepath.Base(name)), string(text))
			if err != nil {
				return nil, fmt.Errorf("find places for mutants: %w", err)
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

// unwatched tells whether a file is a test, or tells those who watch what happens: a mistake there changes no store.
func unwatched(name string) bool {
	return strings.HasSuffix(name, "_test.go") || name == "coverage.go" || name == "logger.go"
}

// ChooseMutants draws so many mutants, from all operators by turns: most of the code would only have statements left out.
func ChooseMutants(all []*Mutant, seed uint64, count int) (chosen []*Mutant) {
	rng := rand.New(rand.NewPCG(seed, 0x307a))
	var by [][]*Mutant
	for _, o := range Operators() {
		own := slices.DeleteFunc(slices.Clone(all), func(m *Mutant) bool { return m.Operator != o })
		rng.Shuffle(len(own), func(i, j int) { own[i], own[j] = own[j], own[i] })
		by = append(by, own)
	}
	for turn, left := 0, true; left; turn++ {
		left = false
		for _, own := range by {
			if turn < len(own) && len(chosen) < count {
				chosen, left = append(chosen, own[turn]), true
			}
		}
	}
	return chosen
}

// named gives a mutant its name and its text. It is false if the place can't be told from others.
func (m *Mutant) named(source string, c *candidate, taken map[string]bool) bool {
	m.Package = path.Dir(m.File)
	where := strings.TrimPrefix(strings.TrimSuffix(m.File, ".go"), "system/")
	where = strings.ToLower(strings.NewReplacer("/", "-", "_", "-", ".", "-").Replace(where))
	m.Name = fmt.Sprintf("%s-%d-%s", where, m.Line, m.Operator)
	for n := 2; taken[m.Name]; n++ {
		m.Name = fmt.Sprintf("%s-%d-%s-%d", where, m.Line, m.Operator, n)
	}
	text, err := Describe(m.File, source, c.first, c.last, c.keep, withoutComments(c.after))
	if err != nil {
		return false
	}
	m.Text, taken[m.Name] = text, true
	return true
}

// withoutComments drops empty lines and comments, which would get in the way of the failpoint's own.
func withoutComments(lines []string) (kept []string) {
	for _, line := range lines {
		if at := strings.TrimSpace(line); at != "" && !strings.HasPrefix(at, "//") {
			kept = append(kept, line)
		}
	}
	return kept
}
