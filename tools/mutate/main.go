// Mutate measures which small random bugs the tests would notice. It is a tool for contributors.
//
// Usage:
//
//	go -C tools run ./mutate [-survivors=FILE] [FILE...]
//	go -C tools run ./mutate -draw=SEED [-count=N] [-list] [-survivors=FILE] [-run=FLAGS] [PATH...]
//
// A mutant makes one condition always true or always false, or omits one statement. In the second form,
// it may also move the bound of a comparison by one.
//
// The first form tries all mutants of the code that decides verdicts. A mutant is killed if a test fails.
// Mutate prints the surviving mutants, and exits with 1 if fewer than 95% were killed. Each FILE is a path
// in the repository; the default is the list in targets.txt. Only fast tests are used, so run it on an idle
// machine. Give each survivor such a test, or delete the code if it is redundant.
//
// The second form draws mutants of the store at random, and prints for each whether a unit test or the
// README's search finds it. Each PATH is a file or a directory to draw from; the default is all packages
// of the store. Many mutants are harmless, so the exit code does not depend on the results. They are:
//
//	killed       a unit test fails or hangs
//	found        a run has the verdict FAIL
//	no verdict   a run is inconclusive, crashes or does not end
//	missed       the traces of some runs change, but they pass
//	no effect    a decision changes, but no trace
//	not reached  no decision changes in any run
//
// To get a score, write the output of -list to a file, delete the harmless mutants, and pass the file to
// -survivors. Fix kinds of misses rather than single mutants, and measure again with a new seed.
// Constants, arithmetic, returns and the order of statements are not mutated, so the score does not cover
// a bug such as a reply before its sync.
//
// General tools compile each mutant by itself, which would take hours here. Mutate instead compiles all of
// them into each binary, where an environment variable enables one (Untch, Offutt and Harrold, "Mutation
// analysis using mutant schemata", 1993). It runs only the tests that the mutant can affect.
package main

import (
	_ "embed"
	"errors"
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
	budget        = flag.Duration("budget", 3*time.Second, "total `duration` of each mutant's unit tests, without -draw")
	drawSeed      = flag.Uint64("draw", 0, "`seed` from which to draw mutants of the store")
	count         = flag.Int("count", 40, "`number` of mutants to draw")
	onlyList      = flag.Bool("list", false, "print the drawn mutants without trying them")
	runFlags      = flag.String("run", "-nemesis=all", "`flags` of the search for drawn mutants")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal("mutate: ", err)
	}
}

// run checks the flags, and runs the selected form of the command.
func run() (err error) {
	isSet := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { isSet[f.Name] = true })
	switch {
	case isSet["draw"] && isSet["budget"]:
		return errors.New("-draw runs all unit tests, and takes no -budget")
	case !isSet["draw"] && (isSet["count"] || isSet["list"] || isSet["run"]):
		return errors.New("-count, -list and -run need -draw")
	case *count < 1:
		return fmt.Errorf("invalid -count %d: must be positive", *count)
	}
	if *root, err = filepath.Abs(*root); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if isSet["draw"] {
		return tryDraw(flag.Args(), work)
	}
	return tryVerdicts(work)
}

// tryVerdicts tries the mutants of the code that decides verdicts. It returns an error unless enough
// were killed.
func tryVerdicts(work string) error {
	fileList, packageList, _ := strings.Cut(targets, "tests:")
	files := strings.Fields(fileList)
	if flag.NArg() > 0 {
		files = flag.Args()
	}
	all, err := listMutants(files)
	if err != nil {
		return err
	}
	// This code mostly compares times, for which either bound is right.
	all = slices.DeleteFunc(all, func(m mutant) bool { return m.change == changeBound })
	selected := all
	if *survivorsFile != "" {
		if selected, err = readSurvivors(*survivorsFile, all); err != nil {
			return err
		}
	}
	b, err := newBuilder(files, selected, work)
	if err != nil {
		return err
	}
	tests, err := b.unitTests(strings.Fields(packageList), *budget/2, hangMargin)
	if err != nil {
		return err
	}
	log.Printf("trying %d of %d mutants with %d tests", len(selected), len(all), len(tests))

	killed := make([]bool, len(selected))
	inParallel(len(selected), func(i int) { killed[i] = findKiller(selected[i], tests, *budget) != nil })
	survivors := 0
	for i, m := range selected {
		if !killed[i] {
			survivors++
			fmt.Println(m)
		}
	}
	score := 1 - float64(survivors)/float64(len(all))
	fmt.Printf("%d of %d mutants are killed (%.1f%%)\n", len(all)-survivors, len(all), 100*score)
	if score < scoreMin {
		return fmt.Errorf("the tests kill less than %v%% of the mutants", 100*scoreMin)
	}
	return nil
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
