package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// TestScripts runs the scripts in testdata/script, each as a subtest. Package testscript describes
// their language, to which this file adds commands and conditions. $ROOT is the root of the module.
func TestScripts(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                filepath.Join("testdata", "script"),
		Setup:              setUpScript,
		Condition:          scriptCondition,
		RequireUniqueNames: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"capture": scriptCommand("NAME PATTERN FILE", capture),
			"chop":    scriptCommand("FILE", chop),
			"enter":   scriptCommand("DIR", enter),
			"exits":   scriptCommand("CODE PROGRAM...", exits),
			"json":    scriptCommand("FILE PATH PATTERN", matchJSON),
			"rejects": scriptCommand("ARGUMENTS TEXT...", rejects),
			"replace": scriptCommand("FILE OLD NEW", replace),
		},
	})
}

// inheritedVariable matches the environment variables that the command needs to find Go's
// configuration and the caches. Without them, each script would compile the standard library.
var inheritedVariable = regexp.MustCompile(`^(HOME|TMPDIR|XDG_\w+|C?GO\w+|CC)=`)

func setUpScript(env *testscript.Env) error {
	env.Setenv("GOTRACEBACK", "single") // the default, which testscript overrides
	for _, variable := range os.Environ() {
		if inheritedVariable.MatchString(variable) {
			env.Vars = append(env.Vars, variable)
		}
	}
	env.Setenv("PATH", filepath.Dir(binary)+string(os.PathListSeparator)+env.Getenv("PATH"))
	env.Setenv("ROOT", runs.Absolute(root))
	env.Setenv("GO_VERSION", runtime.Version())
	return nil
}

// scriptCondition evaluates the conditions [slow], [long] and [sandbox].
func scriptCondition(name string) (bool, error) {
	switch name {
	case "slow":
		return testutil.Slow, nil
	case "long":
		return testutil.Long, nil
	case "sandbox":
		return testutil.Linux, nil
	}
	return false, fmt.Errorf("unknown condition %q", name)
}

// scriptCommand returns a command that cannot be negated, and that takes one argument for each word
// of usage. If usage ends in "...", the command accepts further arguments.
func scriptCommand(
	usage string, run func(*testscript.TestScript, []string),
) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, negated bool, args []string) {
		want := len(strings.Fields(usage))
		if negated || len(args) < want || len(args) > want && !strings.HasSuffix(usage, "...") {
			ts.Fatalf("want the arguments %s, and no negation", usage)
		}
		run(ts, args)
	}
}

// exits runs a program like exec, and requires an exit code. `! exec` would not distinguish a
// violation from a usage error.
func exits(ts *testscript.TestScript, args []string) {
	code := 0
	err := ts.Exec(args[1], args[2:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, want %s", code, args[0])
	}
}

// rejects runs ordeal, and requires a usage error. Its only output must be one line of the standard
// error that contains each text.
func rejects(ts *testscript.TestScript, args []string) {
	exits(ts, append([]string{strconv.Itoa(cli.ExitUsage), "ordeal"}, strings.Fields(args[0])...))
	message := strings.TrimSpace(ts.ReadFile("stderr"))
	if ts.ReadFile("stdout") != "" || strings.Contains(message, "\n") {
		ts.Fatalf("want only one line, on the standard error")
	}
	for _, text := range args[1:] {
		if !strings.Contains(message, text) {
			ts.Fatalf("the error does not contain %q", text)
		}
	}
}

// matchJSON requires that the value at a path such as "violations.0.ops" matches a pattern as a whole.
// The element "length" selects the length of an array. Values other than strings are matched as compact
// JSON, and a missing field as null.
func matchJSON(ts *testscript.TestScript, args []string) {
	var value any
	ts.Check(json.Unmarshal([]byte(ts.ReadFile(args[0])), &value))
	for name := range strings.SplitSeq(args[1], ".") {
		object, isObject := value.(map[string]any)
		array, isArray := value.([]any)
		switch index, err := strconv.Atoi(name); {
		case isObject:
			value = object[name]
		case isArray && name == "length":
			value = len(array)
		case isArray && err == nil && index < len(array):
			value = array[index]
		default:
			ts.Fatalf("%v has no element %q", value, name)
		}
	}
	text, isString := value.(string)
	if !isString {
		encoded, err := json.Marshal(value)
		ts.Check(err)
		text = string(encoded)
	}
	if !regexp.MustCompile("^(" + args[2] + ")$").MatchString(text) {
		ts.Fatalf("%s is %s, want %s", args[1], text, args[2])
	}
}

// capture sets an environment variable to the first group of the first match of a pattern.
func capture(ts *testscript.TestScript, args []string) {
	match := regexp.MustCompile("(?m)" + args[1]).FindStringSubmatch(ts.ReadFile(args[2]))
	if match == nil {
		ts.Fatalf("no match for %#q found in %s", args[1], args[2])
	}
	ts.Setenv(args[0], match[1])
}

// enter copies a directory of the module, such as a server, to $WORK, and changes to the copy. The
// script's archive may add files to it.
func enter(ts *testscript.TestScript, args []string) {
	dir := filepath.Join(ts.Getenv("WORK"), filepath.Base(args[0]))
	ts.Check(os.CopyFS(dir, os.DirFS(filepath.Join(root, args[0]))))
	ts.Check(ts.Chdir(dir))
}

// replace replaces the first occurrence of a text, which the file must contain.
func replace(ts *testscript.TestScript, args []string) {
	ts.Check(editFile(ts.MkAbs(args[0]), args[1], args[2]))
}

// chop removes the final newline of a file, which an archive cannot omit.
func chop(ts *testscript.TestScript, args []string) {
	text := strings.TrimSuffix(ts.ReadFile(args[0]), "\n")
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text), 0o644))
}
