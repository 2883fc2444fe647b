package servers

import (
	"errors"

	"ordeal/servers/internal/build"
)

// GoProgram describes a program that is built from a public Go module or from a directory:
//
//	GoProgram{Name: "etcd", Module: "go.etcd.io/etcd/server/v3", Version: "v3.5.4"}
//	GoProgram{Name: "db", Dir: "/src/db", Package: "./cmd/db", Tags: []string{"debug"}, Cgo: true}
//
// [build.Program] describes all fields.
type GoProgram = build.Program

// Constant names an integer or a duration in the source of a [GoProgram] that the build makes
// adjustable through an environment variable:
//
//	Constant{Package: "wal", Name: "segmentSize", Type: "int64", Env: "SEGMENT_SIZE"}
type Constant = build.Constant

// IsRelease reports whether a version is the number of a release, such as v3.5.4, rather than a
// commit or a branch.
func IsRelease(version string) bool { return build.IsRelease(version) }

// ErrNoVersions is the error of a [Builder] that is asked for a version of a server that it does
// not build.
var ErrNoVersions = errors.New("this system cannot be fetched by version: install it, and pass the path of " +
	"its executable to -bin or -upgrade-to")
