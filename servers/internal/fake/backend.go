package fake

import (
	"os/exec"
	"syscall"
	"time"

	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/serverlog"
	"ordeal/world"
)

// idleBackend starts programs that do nothing until a signal ends them. The command "false" exits at once.
type idleBackend struct{ backend.Backend }

func (idleBackend) Start(c *exec.Cmd) (backend.Program, error) {
	p := make(idleProgram)
	if c.Args[0] == "false" {
		close(p)
	}
	return p, nil
}

// idleProgram is closed when a signal has ended it.
type idleProgram chan struct{}

func (p idleProgram) Signal(sig syscall.Signal) {
	select {
	case <-p:
	default:
		if sig != syscall.SIGCONT && sig != syscall.SIGSTOP {
			close(p)
		}
	}
}

func (p idleProgram) Wait() string {
	<-p
	return "exit status 0"
}

// idleNetwork is a network without resources.
type idleNetwork struct{ network.Network }

func (idleNetwork) Close() error { return nil }

// Idle replaces the processes of a backend by idle ones. It suits machines.Config.WrapBackend.
func Idle(b backend.Backend, _ *servers.Node, _ *serverlog.Log) backend.Backend {
	return idleBackend{b}
}

// NewNetwork returns a network without resources or faults. It suits machines.Config.Network.
func NewNetwork() (network.Network, error) { return idleNetwork{new(network.NoFaults)}, nil }

// Clock returns a clock that starts at 0 now.
func Clock() func() world.Time {
	began := time.Now()
	return func() world.Time { return world.Time(time.Since(began)) }
}
