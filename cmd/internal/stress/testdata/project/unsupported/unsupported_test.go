// Package unsupported has sound tests that cannot be simulated.
package unsupported

import (
	"net"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestChild(t *testing.T) { _ = exec.Command("true").Run() }

func TestChildOutsidePath(t *testing.T) {
	if err := exec.Command("only-in-the-path-of-the-user").Run(); err != nil {
		t.Fatal(err)
	}
}

func TestIPv6(t *testing.T) {
	if _, err := net.Listen("tcp", "[::1]:0"); err != nil {
		t.Fatal(err)
	}
}

func TestOptionalIPv6(t *testing.T) {
	if _, err := net.Listen("tcp6", ":0"); err != nil {
		t.Skip(err)
	}
}

func TestBubble(t *testing.T) { synctest.Test(t, func(*testing.T) {}) }

func TestSpin(t *testing.T) {
	for range 1 << 40 {
	}
}

func TestProc(t *testing.T) {
	if _, err := os.ReadFile("/proc/self/status"); err != nil {
		t.Fatal(err)
	}
}

func TestOptionalProc(t *testing.T) {
	if _, err := os.ReadFile("/proc/self/status"); err != nil {
		t.Skip("no status")
	}
}

func TestChildWithFiles(t *testing.T) {
	_ = os.Mkdir("scratch", 0o755)
	defer os.Remove("scratch")
	if err := exec.Command("/bin/true").Run(); err != nil {
		t.Fatal(err)
	}
}

func TestSomeSubtests(t *testing.T) {
	t.Run("child (1)", TestChildOutsidePath)
	t.Run("bubble", TestBubble)
	t.Run("IPv6", TestIPv6)
	t.Run("last", func(t *testing.T) {
		_, _ = net.Listen("tcp6", ":0") // no excuse
		if os.Getenv("BROKEN") != "" {
			t.Fatal("broken")
		}
	})
}

func TestThreads(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	other := make(chan int)
	go func() { other <- syscall.Gettid() }()
	if <-other == syscall.Gettid() {
		t.Fatal("the thread is shared")
	}
}

func TestSkipsOnlyHere(t *testing.T) {
	if os.Getpid() == 1 {
		t.Skip("no real process")
	}
}

func TestSiblings(t *testing.T) {
	prepared := false
	t.Run("a", func(t *testing.T) { prepared = exec.Command("true").Run() == nil })
	t.Run("a/b", func(t *testing.T) {
		if os.Getenv("BROKEN") != "" {
			t.Fatal("broken")
		}
	})
	t.Run("c", func(t *testing.T) {
		if !prepared {
			t.Fatal("not prepared")
		}
	})
}
