package scaffold

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// command is a program that a script would run.
type command struct {
	// words holds the program and its arguments. It is not empty.
	words []string
	// env holds the exported variables.
	env map[string]string
	// dir is the working directory in the container.
	dir string
}

// shell determines the programs that a command would run in a container, without running any of
// them. It looks through wrappers, scripts and Makefiles, and assumes that every program succeeds.
// Scripts are interpreted by mvdan.cc/sh; see interpreter.go.
type shell struct {
	// image provides the scripts that commands name.
	image *image
	// hostname is the name that the container has for itself.
	hostname string
	// depth is the number of scripts that are being evaluated.
	depth int
	// steps counts the simple commands that all scripts have evaluated.
	steps int
	// iterations counts the iterations of each loop, by the loop's first line.
	iterations map[string]int

	// commands lists the programs in the order of their execution.
	commands []command
	// expanded holds the names of the variables that the scripts refer to.
	expanded map[string]bool
	// skipped lists the statements that could not be evaluated, without duplicates.
	skipped []string
}

// These bounds end the evaluation of a script that would loop or recurse forever.
const (
	// depthMax limits the nesting of scripts and of make targets.
	depthMax = 5
	// iterationsMax limits the iterations of one loop, after which the script continues.
	iterationsMax = 100
	// stepsMax limits the simple commands of all scripts of one shell.
	stepsMax = 2000
	// stateBytesMax limits the size of a command's arguments and of all variables.
	stateBytesMax = 1 << 20
)

// newShell returns a shell in a container of an image.
func newShell(im *image, hostname string) *shell {
	return &shell{image: im, hostname: hostname, iterations: map[string]int{}, expanded: map[string]bool{}}
}

var (
	// assignment matches a word that sets a variable.
	assignment = regexp.MustCompile(`^[A-Za-z_]\w*=`)
	// shellName matches the name of a shell.
	shellName = regexp.MustCompile(`^(ba|a|da)?sh$`)
	// shebang matches the first line of a shell script.
	shebang = regexp.MustCompile(`^#!.*\b(ba|a|da)?sh\b`)
)

// irrelevantCommands lists the commands whose omission needs no note.
const irrelevantCommands = "echo printf true : wait exit trap chown chmod"

// oneOf reports whether word is in a list that is separated by spaces.
func oneOf(word, list string) bool { return slices.Contains(strings.Fields(list), word) }

// skip records a part of a script that is not evaluated.
func (s *shell) skip(part string) {
	if !slices.Contains(s.skipped, part) {
		s.skipped = append(s.skipped, part)
	}
}

// start records a command. It replaces wrappers, shells, scripts and make with the commands that
// they run. It may change c.env.
func (s *shell) start(c command) {
	if len(c.words) == 0 {
		return
	}
	if s.depth > depthMax {
		s.skip(fmt.Sprintf("scripts that are nested more than %d deep", depthMax))
		return
	}
	name := path.Base(c.words[0])
	args := c.words[1:]
	script := readText(s.image.program(c).source)
	switch {
	case assignment.MatchString(c.words[0]):
		variable, value, _ := strings.Cut(c.words[0], "=")
		c.env[variable] = value
		c.words = args
		s.start(c)
	case shellName.MatchString(name) && len(args) > 1 && args[0] != "" && args[0][0] == '-' &&
		strings.Contains(args[0], "c"):
		s.evaluate(c, args[1], args[min(3, len(args)):])
	case shellName.MatchString(name) || oneOf(name, "exec env nohup tini dumb-init --"):
		c.words = args
		s.start(c)
	case oneOf(name, "gosu su-exec") && len(args) > 0:
		c.words = args[1:]
		s.start(c)
	case strings.HasPrefix(name, "wait") && slices.Contains(args, "--"):
		s.skip(name)
		c.words = args[slices.Index(args, "--"):]
		s.start(c)
	case shebang.MatchString(script) || script != "" && path.Ext(name) == ".sh":
		s.evaluate(c, script, args)
	case name == "make":
		s.runMake(c)
	case !oneOf(name, irrelevantCommands):
		s.commands = append(s.commands, c)
	}
}
