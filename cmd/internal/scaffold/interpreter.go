package scaffold

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

// The interpreter must run no program and write no file. Two measures ensure that:
//
//   - Its handlers record programs instead of running them, and open no file.
//   - Before a script runs, shell.parse removes the syntax that bypasses those handlers or runs
//     concurrently. Only the builtins in pureBuiltins run, so no other text is ever interpreted.

// pureBuiltins lists the builtins that affect only the interpreter. exec passes its command to the
// handler of programs.
const pureBuiltins = ": true false test [ echo pwd shift unset getopts break continue return exec"

// errTooLong ends a script that has exceeded stepsMax or stateBytesMax.
var errTooLong = errors.New("the rest of a script that does not end")

// evaluate records the commands of a script that c runs with the positional parameters args.
func (s *shell) evaluate(c command, script string, args []string) {
	file := s.parse(script)
	file.Name = c.words[0] // the value of $0
	runner, err := s.newRunner(c, args)
	if err != nil {
		s.skip(fmt.Sprintf("%s (%v)", c.words[0], err))
		return
	}
	s.depth++
	defer func() { s.depth-- }()
	_ = runner.Run(context.Background(), file) // the script's exit status is irrelevant
}

// newRunner returns an interpreter with the directory and the environment of c.
func (s *shell) newRunner(c command, args []string) (*interp.Runner, error) {
	files := &containerFiles{shell: s, dirs: map[string]bool{c.dir: true}}
	runner, err := interp.New(
		// The interpreter creates named pipes in the TMPDIR that it sees first. This one can hold none.
		interp.Env(expand.ListEnviron("TMPDIR="+os.DevNull)),
		interp.Dir("/"),
		interp.Params(append([]string{"--"}, args...)...),
		interp.CallHandler(func(ctx context.Context, words []string) ([]string, error) {
			return s.intercept(interp.HandlerCtx(ctx), files, words)
		}),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc { return s.record }),
		interp.OpenHandler(func(_ context.Context, path string, _ int, _ os.FileMode) (io.ReadWriteCloser, error) {
			return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission}
		}),
		interp.ReadDirHandler2(func(context.Context, string) ([]fs.DirEntry, error) { return nil, nil }),
		interp.StatHandler(files.stat),
		interp.AccessHandler(func(ctx context.Context, path string, _ interp.AccessMode) error {
			_, err := files.stat(ctx, path, true /* follow */)
			return err
		}),
	)
	if err != nil {
		return nil, err
	}
	runner.Reset()

	// The interpreter would otherwise take these values from this process.
	defaults := map[string]string{"HOSTNAME": s.hostname, "HOME": "/root", "UID": "0", "EUID": "0", "GID": "0"}
	runner.Env = environment{exported: maps.Clone(c.env), defaults: defaults}
	runner.Reset()
	// interp.Dir accepts only a directory of this machine, whereas cd uses the handlers.
	enter := &syntax.Stmt{Cmd: newCall("cd", c.dir)}
	return runner, runner.Run(context.Background(), enter)
}

// record is the interpreter's handler of programs.
func (s *shell) record(ctx context.Context, words []string) error {
	state := interp.HandlerCtx(ctx)
	env := map[string]string{}
	for name := range state.Env.Each {
		// Each also yields the variables that a script has since replaced or unset.
		if v := state.Env.Get(name); v.Exported && v.IsSet() {
			env[name] = v.String()
		}
	}
	s.start(command{words: words, env: env, dir: state.Dir})
	return nil
}

// intercept returns the simple command that the interpreter runs in place of words.
func (s *shell) intercept(state interp.HandlerContext, files *containerFiles, words []string) ([]string, error) {
	s.steps++
	if s.steps > stepsMax || stateBytes(state.Env, words) > stateBytesMax {
		s.skip(errTooLong.Error())
		return nil, errTooLong
	}
	nothing := []string{":"}
	name := words[0]
	args := words[1:]
	switch {
	case name == skipCommand:
		s.skip(strings.Join(args, " "))
		return append([]string{"echo"}, args...), nil
	case name == iterateCommand:
		loop := strings.Join(args, " ")
		s.iterations[loop]++
		if s.iterations[loop] > iterationsMax {
			s.skip(fmt.Sprintf("%s after %d iterations", loop, iterationsMax))
			return []string{"false"}, nil
		}
		return nothing, nil
	case name == "cd" && len(args) > 0:
		dir := resolve(state.Dir, args[len(args)-1])
		files.dirs[dir] = true
		return []string{"cd", dir}, nil
	case name == "set":
		// Options such as -e would end the script because of something that is merely unknown.
		if i := slices.Index(args, "--"); i >= 0 {
			return append([]string{"set"}, args[i:]...), nil
		}
		if len(args) > 0 && !strings.HasPrefix(args[0], "-") && !strings.HasPrefix(args[0], "+") {
			return words, nil
		}
		return nothing, nil
	case name == "exit" && (len(args) == 0 || args[0] == "0"):
		return words, nil // for the same reason, any other exit is ignored below
	case name == "eval":
		return []string{"eval", printScript(s.parse(strings.Join(args, " ")))}, nil
	case oneOf(name, "source .") && len(args) > 0:
		script := readText(s.image.source(resolve(state.Dir, args[0])))
		if script == "" {
			s.skip(strings.Join(words, " "))
		}
		return []string{"eval", printScript(s.parse(script))}, nil
	case oneOf(name, pureBuiltins) || !interp.IsBuiltin(name):
		return words, nil
	case !oneOf(name, irrelevantCommands):
		s.skip(name)
	}
	return nothing, nil
}

// stateBytes returns the size of a command's words and of all variables.
func stateBytes(env expand.Environ, words []string) (size int) {
	for _, word := range words {
		size += len(word) + 1
	}
	for _, v := range env.Each {
		size += len(v.Str)
		for _, item := range v.List {
			size += len(item) + 1
		}
	}
	return size
}

// containerFiles answers the interpreter's questions about the files of a container.
type containerFiles struct {
	// shell provides the image, and records the files that are unknown.
	shell *shell
	// dirs holds the directories that the script has entered, which are assumed to exist.
	dirs map[string]bool
}

// stat implements interp.StatHandlerFunc. A file exists only if it comes from the project.
func (f *containerFiles) stat(_ context.Context, path string, _ bool) (fs.FileInfo, error) {
	if f.dirs[path] {
		return os.Stat(f.shell.image.project.root) // any directory will do
	}
	if source := f.shell.image.source(path); source != "" {
		return os.Stat(source)
	}
	f.shell.skip("a test of " + path)
	return nil, fs.ErrNotExist
}

// environment implements expand.Environ.
type environment struct {
	// exported holds the variables that programs inherit.
	exported map[string]string
	// defaults holds the variables that only the shell has. Exported ones take precedence.
	defaults map[string]string
}

// Get implements expand.Environ.
func (e environment) Get(name string) expand.Variable {
	if value, ok := e.exported[name]; ok {
		return expand.Variable{Set: true, Exported: true, Kind: expand.String, Str: value}
	}
	if value, ok := e.defaults[name]; ok {
		return expand.Variable{Set: true, Kind: expand.String, Str: value}
	}
	return expand.Variable{}
}

// Each implements expand.Environ. It yields only the exported variables.
func (e environment) Each(yield func(name string, v expand.Variable) bool) {
	for name := range e.exported {
		if !yield(name, e.Get(name)) {
			return
		}
	}
}

// expandWord removes the quotes from a word of a Dockerfile, and replaces its variables. Docker
// gives no meaning to the shell's operators, so a word that contains one keeps its quotes.
func expandWord(text string, env map[string]string) string {
	config := &expand.Config{Env: environment{exported: env}} // which allows no command substitution
	var words []*syntax.Word
	for word, err := range syntax.NewParser().WordsSeq(strings.NewReader(text)) {
		if err != nil {
			words = nil
			break
		}
		words = append(words, word)
	}
	if len(words) == 1 {
		if fields, err := expand.Fields(config, words...); err == nil {
			return strings.Join(fields, " ")
		}
	} else if word, err := syntax.NewParser().Document(strings.NewReader(text)); err == nil {
		if expanded, err := expand.Document(config, word); err == nil {
			return expanded
		}
	}
	return text
}
