// Mutate measures whether tests would notice the removal of a rule from the code that decides verdicts. It is
// a tool for contributors; see docs/TESTING.md.
//
// Usage:
//
//	go -C tools run ./mutate [-survivors=FILE] [FILE...]
//
// A mutant makes one condition always true or always false, or omits one statement. It is killed if a test
// fails. Mutate prints the surviving mutants, and exits with 1 if fewer than 95% were killed. Each FILE is a
// path in the repository; the default is the list in targets.txt.
//
// General tools compile each mutant by itself, which would take hours here. Mutate instead compiles all of
// them into each test binary, where an environment variable enables one (Untch, Offutt and Harrold,
// "Mutation analysis using mutant schemata", 1993). It runs only the tests that the mutant can affect.
package main

import (
	_ "embed"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// targets lists the files to mutate, and after the word "tests:" the packages whose tests may kill them.
//
//go:embed targets.txt
var targets string

// scoreMin is the share of the mutants that must be killed.
const scoreMin = 0.95

var (
	root          = flag.String("root", "..", "`directory` of the repository")
	survivorsFile = flag.String("survivors", "", "try only the mutants in this `file`, which holds an earlier output")
	budget        = flag.Duration("budget", 3*time.Second, "total `duration` of the tests that each mutant gets")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	passed, err := run()
	if err != nil {
		log.Fatal("mutate: ", err)
	}
	if !passed {
		os.Exit(1)
	}
}

// run tries the mutants, and reports whether enough were killed.
func run() (passed bool, err error) {
	fileList, packageList, _ := strings.Cut(targets, "tests:")
	files := strings.Fields(fileList)
	if flag.NArg() > 0 {
		files = flag.Args()
	}
	if *root, err = filepath.Abs(*root); err != nil {
		return false, err
	}
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(work)

	all, overlay, err := instrumentAll(files, work)
	if err != nil {
		return false, err
	}
	selected, err := selectMutants(all)
	if err != nil {
		return false, err
	}
	tests, err := findTests(strings.Fields(packageList), overlay, work)
	if err != nil {
		return false, err
	}
	log.Printf("trying %d of %d mutants with %d tests", len(selected), len(all), len(tests))

	killed := make([]bool, len(selected))
	inParallel(len(selected), func(i int) { killed[i] = isKilled(selected[i], tests) })
	survivors := 0
	for i, m := range selected {
		if !killed[i] {
			survivors++
			fmt.Println(m)
		}
	}
	score := 1 - float64(survivors)/float64(len(all))
	fmt.Printf("%d of %d mutants are killed (%.1f%%)\n", len(all)-survivors, len(all), 100*score)
	return score >= scoreMin, nil
}

// selectMutants returns the mutants that -survivors selects. It ignores their lines, which may have moved.
func selectMutants(all []mutant) ([]mutant, error) {
	if *survivorsFile == "" {
		return all, nil
	}
	earlier, err := os.ReadFile(*survivorsFile)
	if err != nil {
		return nil, err
	}
	wasKilled := func(m mutant) bool { return !strings.Contains(string(earlier), m.description()+"\n") }
	return slices.DeleteFunc(slices.Clone(all), wasKilled), nil
}

// inParallel calls f with 0 to n-1, on all processors.
func inParallel(n int, f func(i int)) {
	next := make(chan int)
	var workers sync.WaitGroup
	for range runtime.NumCPU() {
		workers.Go(func() {
			for i := range next {
				f(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	workers.Wait()
}
