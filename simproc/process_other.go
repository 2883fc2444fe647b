//go:build !linux

package simproc

import (
	"bufio"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"
)

// errLinux is returned by New. The rest of this file only lets the package compile.
var errLinux = errors.New("process simulation requires Linux: use a container or a virtual machine")

type process struct {
	watchdog
	to   io.Writer
	from *bufio.Reader
}

// Supported returns an error on this platform.
func Supported() error { return errLinux }

type core struct{}

func newCore() core { return core{} }

func (*core) release() {}

func (*core) enter() func() { return func() {} }

func startProcess(Command, Mounts, *os.File, *core) (*process, error) { return nil, errLinux }

func (*process) end() string { return "" }

func (*process) pid() int { return 0 }

func (*process) processorTime() time.Duration { return 0 }

func (*process) watch(_, _ time.Duration, _ *atomic.Uint64) {}

func (*process) readDump() string { return "" }

func fixAddresses() error { return errLinux }

func discardPrefix(*os.File, int64) {}
