package disktest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// The bounds of a random sequence.
const (
	stepsMin = 5
	stepsMax = 60
	// One in failureOdds steps that the file system rejects is kept.
	failureOdds = 10
)

// randomSteps holds the forms of the random steps with their weights. A word in capitals stands for
// a random value; see generator.fill.
var randomSteps = []struct {
	weight int
	form   string
}{
	{10, "open PATH FLAGS"},
	{2, "open . read"},
	{1, "close FD"},
	{1, "dup FD PATH"},
	{1, "seek FD SIZE"},
	{1, "read FD SIZE"},
	{8, "write FD TEXT"},
	{6, "pwrite FD SIZE TEXT"},
	{3, "ftruncate FD SIZE"},
	{2, "truncate PATH SIZE"},
	{2, "fallocate FD SIZE"},
	{1, "punch FD SIZE SIZE"},
	{1, "zero FD SIZE SIZE"},
	{4, "fsync FD"},
	{2, "fdatasync FD"},
	{2, "mmap FD SIZE"},
	{2, "mremap . SIZE"},
	{1, "munmap"},
	{12, "store . SIZE TEXT"},
	{3, "msync"},
	{4, "mkdir PATH"},
	{3, "chmod PATH MODE"},
	{8, "link PATH PATH"},
	{3, "symlink PATH PATH"},
	{12, "rename PATH PATH"},
	{4, "exchange PATH PATH"},
	{10, "remove PATH"},
	{1, "idle SECONDS"},
	{1, "kill"},
}

// Sequence is a random sequence of file operations, with the results that the real file system has
// produced for it.
type Sequence struct {
	// Scripts is like Case.Scripts. Each step requires the error that it had on the real file system.
	Scripts []string
	reference
}

// String returns the scripts in the format of cases.txt.
func (s *Sequence) String() string { return "run " + strings.Join(s.Scripts, "\nrun ") }

// Generate returns the sequence of a seed. It performs the steps in dir, which must be empty.
func Generate(seed uint64, dir string) (*Sequence, error) {
	g := generator{
		rand:   rand.New(rand.NewPCG(seed, 0)),
		runner: runner{root: dir + "/", fds: map[string]int{}},
		opened: map[int]bool{},
	}
	g.reference.files = map[uint64]*history{}
	defer g.reference.close()
	defer g.endProcess()
	if err := g.reference.observe(dir); err != nil {
		return nil, err
	}

	var scripts, steps []string
	for left := stepsMin + g.rand.IntN(stepsMax-stepsMin); left > 0; {
		words := g.randomStep()
		if words[0] == "kill" {
			scripts = append(scripts, strings.Join(steps, "; "))
			steps = nil
			g.endProcess()
			continue
		}
		s := parseStep(words)
		if !g.isSafe(s) {
			continue
		}
		if stepErr := g.perform(words); stepErr != nil {
			// File systems differ in the operations that they support, so such an error is never kept.
			if stepErr == unix.EOPNOTSUPP || g.rand.IntN(failureOdds) != 0 {
				continue
			}
			words = append([]string{"fails", errorName(stepErr)}, words...)
		} else if err := errors.Join(g.reference.observe(dir), g.recordEffects(s)); err != nil {
			return nil, err
		}
		steps = append(steps, strings.Join(words, " "))
		left--
	}
	return &Sequence{Scripts: append(scripts, strings.Join(steps, "; ")), reference: g.reference}, nil
}

// generator performs random steps on the real file system.
type generator struct {
	rand      *rand.Rand
	runner    runner
	reference reference
	// opened holds all open descriptors, including those that have lost their name in the runner.
	opened map[int]bool
	// mappedFile is the file of the runner's mapping.
	mappedFile *history
}

// randomStep returns the words of a random step.
func (g *generator) randomStep() []string {
	total := 0
	for _, s := range randomSteps {
		total += s.weight
	}
	chosen := 0
	for n := g.rand.IntN(total); n >= randomSteps[chosen].weight; chosen++ {
		n -= randomSteps[chosen].weight
	}
	return xslices.Map(strings.Fields(randomSteps[chosen].form), g.fill)
}

// fill returns a random value for a word of a form, or else the word itself.
func (g *generator) fill(word string) string {
	switch word {
	case "PATH": // few names, so that steps collide
		return xrand.Pick(g.rand, "a", "a", "b", "b", "c", "c", "a/a", "a/b", "b/a", "a/a/a")
	case "FD":
		if len(g.runner.fds) == 0 {
			return "none"
		}
		return xrand.Pick(g.rand, slices.Sorted(maps.Keys(g.runner.fds))...)
	case "FLAGS":
		return xrand.Pick(g.rand, "", "", "keep", "keep", "new", "sync", "dsync", "append", "read", "lock")
	case "MODE": // the owner keeps all rights, so that root has the same results as other users
		return xrand.Pick(g.rand, "700", "750", "777")
	case "SECONDS": // about the intervals of the journal and of writeback
		return xrand.Pick(g.rand, "3", "6", "20", "40")
	case "SIZE":
		return fmt.Sprint(g.randomSize())
	case "TEXT":
		return fmt.Sprintf("%c{%d}", 'a'+g.rand.IntN(26), 1+g.randomSize()/2)
	}
	return word
}

// randomSize returns a size or an offset, which is often small or at the edge of a page.
func (g *generator) randomSize() int {
	const page = 4096
	switch g.rand.IntN(3) {
	case 0:
		return g.rand.IntN(10)
	case 1:
		return (1+g.rand.IntN(3))*page + g.rand.IntN(3) - 1
	default:
		return g.rand.IntN(4 * page)
	}
}

// isSafe reports whether a step can be performed without a signal or a leak.
func (g *generator) isSafe(s scriptStep) bool {
	mapped := g.runner.mapped
	switch s.op {
	case "mmap":
		return mapped == nil
	case "mremap", "munmap", "msync":
		return mapped != nil
	case "store":
		end := int(number(s.arg)) + len(expand(s.text))
		return end <= len(mapped) && end <= len(g.mappedFile.latest().content)
	}
	return true
}

// perform performs a step, but skips a sync, which is slow and has no visible effect.
func (g *generator) perform(words []string) error {
	s := parseStep(words)
	fd := g.runner.fd(s.name)
	if s.op == "msync" || (fd >= 0 && (s.op == "fsync" || s.op == "fdatasync")) {
		return nil
	}
	err := g.runner.run(words)
	if s.op == "close" {
		delete(g.opened, fd)
	}
	for _, fd := range g.runner.fds {
		g.opened[fd] = true
	}
	return err
}

// recordEffects records which data a successful step has made durable or mapped.
func (g *generator) recordEffects(s scriptStep) error {
	if s.op == "msync" {
		g.reference.syncRange(g.mappedFile, 0, len(g.runner.mapped))
		return nil
	}
	if !slices.Contains([]string{"mmap", "fsync", "fdatasync", "write", "pwrite"}, s.op) {
		return nil
	}
	fd := g.runner.fd(s.name)
	var st unix.Stat_t
	statErr := unix.Fstat(fd, &st)
	flags, flagsErr := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	position, seekErr := unix.Seek(fd, 0, unix.SEEK_CUR)
	if err := errors.Join(statErr, flagsErr, seekErr); err != nil {
		return err
	}
	file := g.reference.files[st.Ino]
	switch {
	case s.op == "mmap":
		g.mappedFile = file
	case s.op == "fsync" || s.op == "fdatasync":
		g.reference.sync(file)
	case flags&unix.O_DSYNC == 0:
	case s.op == "write":
		g.reference.syncRange(file, int(position)-len(expand(s.arg)), int(position))
	case s.op == "pwrite":
		g.reference.syncRange(file, int(number(s.arg)), int(number(s.arg))+len(expand(s.text)))
	}
	return nil
}

// endProcess releases the descriptors and the mapping, as the end of a process does.
func (g *generator) endProcess() {
	for fd := range g.opened {
		unix.Close(fd)
	}
	clear(g.opened)
	clear(g.runner.fds)
	_ = g.runner.run([]string{"munmap"}) // fails if there is no mapping
}
