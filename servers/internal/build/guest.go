package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/cespare/xxhash/v2"

	"ordeal/simproc/toolchain"
)

// Guest builds the main package in dir for simulated time, and returns the path of the executable.
// That takes a minute the first time, and seconds if the source has changed since.
// env is added to the environment of the go command.
func Guest(dir string, env []string, status io.Writer) (string, error) {
	programs, cacheErr := toolchain.CacheDir("guests")
	id, idErr := toolchainID()
	if err := cmp.Or(cacheErr, idErr); err != nil {
		return "", err
	}
	path := filepath.Join(programs, guestName(dir, id), "guest") // the process sees this name
	o := toolchain.Options{Dir: dir, Package: ".", Out: path, Env: env, Stripped: true}
	err := toolchain.IfChanged(o, id, func() error {
		fmt.Fprintln(status, "building the harness for simulated time (takes a minute the first time)")
		return toolchain.Build(context.Background(), o)
	})
	return path, err
}

// guestName returns the name of a guest's directory, given the ID of its toolchain. Each checkout and
// each version of Go gets its own, because a search in progress executes the file for every run.
func guestName(dir, id string) string {
	goVersion, _, _ := strings.Cut(id, "-")
	return fmt.Sprintf("%s-%x-%s", filepath.Base(dir), xxhash.Sum64String(dir), goVersion)
}

// MainDir returns the source directory of this program's package main. It must be called from the
// goroutine of main or TestMain, whose stack shows where the source is.
func MainDir() (string, error) {
	const depthMax = 100
	callers := make([]uintptr, depthMax)
	n := runtime.Callers(0, callers)
	frames := runtime.CallersFrames(callers[:n])
	for {
		frame, more := frames.Next()
		if frame.Function == "main.main" || frame.Function == "main.TestMain" {
			dir := filepath.Dir(frame.File)
			if _, err := os.Stat(frame.File); err != nil || !filepath.IsAbs(dir) {
				return "", fmt.Errorf("-simulated compiles this program again, which needs Go and its source tree, "+
					"but %s is missing: use `go run` in the source tree, or test in real time", frame.File)
			}
			return dir, nil
		}
		if !more {
			return "", errors.New("a simulated run must be started from main")
		}
	}
}
