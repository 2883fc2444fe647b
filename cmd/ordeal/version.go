package main

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"ordeal/cluster/simtest/runner"
)

// version prints what this program was built from.
func version(w io.Writer) {
	built := "of an unknown version"
	if info, known := debug.ReadBuildInfo(); known {
		built = info.Main.Version
	}
	fmt.Fprintf(w, "ordeal %s\n%s %s/%s\n", built, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if tree := runner.SourceTree(); tree != "" {
		fmt.Fprintf(w, "workers are built from %s\n", tree)
	}
}
