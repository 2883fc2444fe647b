package main

import (
	"fmt"
	"io"
	"runtime"

	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
)

// printVersion prints the program's revision, toolchain and source tree.
func printVersion(w io.Writer) {
	fmt.Fprintf(w, "ordeal %s\n%s %s/%s\n", harness.Revision(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if tree, err := runner.SourceTree(); err == nil {
		fmt.Fprintf(w, "planted bugs are built from %s\n", tree)
	}
}
