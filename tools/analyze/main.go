// Analyze is staticcheck with the analyzers of `go vet` added, and takes staticcheck's flags. Most of
// the cost of go vet is to parse and type-check all packages and their dependencies, which
// staticcheck does anyway.
//
// golangci-lint would have to be compiled from over 200 modules, because CI starts with empty
// caches. Analyze covers all code at each change, since a choice of packages would miss the callers
// of a newly deprecated function.
package main

import (
	"os"
	"slices"

	"golang.org/x/tools/go/analysis/suite/vet"
	"honnef.co/go/tools/lintcmd"
	"honnef.co/go/tools/simple"
	"honnef.co/go/tools/staticcheck"
	"honnef.co/go/tools/stylecheck"
	"honnef.co/go/tools/unused"
)

func main() {
	command := lintcmd.NewCommand("analyze")
	command.AddAnalyzers(slices.Concat(staticcheck.Analyzers, simple.Analyzers, stylecheck.Analyzers)...)
	command.AddAnalyzers(unused.Analyzer)
	command.AddBareAnalyzers(vet.Suite...)
	command.ParseFlags(os.Args[1:])
	command.Run()
}
