// Package build fetches, instruments and compiles the Go programs that a run starts.
//
// A [Program] becomes an executable in three steps:
//
//  1. [Pin] resolves its version. A branch becomes a commit, and a Git revision or another checkout
//     becomes a directory.
//  2. [Cached] looks for the result in the user's cache directory, and otherwise calls
//     [Program.Build].
//  3. Build fetches the module, turns gofail comments into failpoints, makes each [Constant]
//     adjustable, marks the [Blocks], and compiles the program for real or for simulated time.
//
// Instrumentation uses the go command's -overlay flag, so it modifies neither the user's source nor
// the module cache. It also preserves line numbers, so stack traces match the original source.
//
// Fetching needs the network. Build before entering a sandbox, which may have none.
package build
