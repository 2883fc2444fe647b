package network

import (
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"ordeal/world"
)

// dialVariable holds an address that a test process dials and relays to and from descriptor 3. If
// helperVariable is set, a child process does the relaying.
const (
	dialVariable   = "NETWORK_TEST_DIAL"
	helperVariable = "NETWORK_TEST_HELPER"
)

// relay runs in a subprocess, and copies data between descriptor 3 and a connection to the given
// address. If helperVariable is set, it delegates that to a child process.
func relay(at string) {
	test := os.NewFile(3, "test")
	if os.Getenv(helperVariable) != "" {
		os.Unsetenv(helperVariable)
		helper := exec.Command("/proc/self/exe")
		helper.ExtraFiles = []*os.File{test}
		helper.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		helper.Run()
		return
	}
	c, err := net.Dial("tcp", at)
	if err != nil {
		return
	}
	go func() {
		io.Copy(c, test)
		os.Exit(0)
	}()
	io.Copy(test, c)
}

func useProxies(t *testing.T) *proxies {
	t.Helper()
	x, err := newProxies()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, x.Close()) })
	return x
}

func (px *proxies) serveEcho(t *testing.T, node int) string {
	t.Helper()
	l, err := net.Listen("tcp", px.Listen(node, 7007))
	require.NoError(t, err)
	echo(t, l)
	return px.Addr(node, 7007)
}

// dial connects from a process of a node, or from a child of that process.
func (px *proxies) dial(t *testing.T, from int, to string, helper string) net.Conn {
	t.Helper()
	if from == Clients {
		c, err := net.Dial("tcp", to)
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		return c
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	parentEnd := os.NewFile(uintptr(pair[0]), "mine")
	childEnd := os.NewFile(uintptr(pair[1]), "theirs")
	defer parentEnd.Close()
	defer childEnd.Close()
	process := exec.Command("/proc/self/exe")
	process.Env = append(os.Environ(), dialVariable+"="+to, helperVariable+"="+helper)
	process.ExtraFiles = []*os.File{childEnd}
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, px.Start(from, process, process.Start))
	c, err := net.FileConn(parentEnd)
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Close()
		process.Process.Kill()
		process.Wait()
	})
	return c
}

func TestProxiesIdentifyDialer(t *testing.T) {
	t.Parallel()
	x := useProxies(t)
	at := x.serveEcho(t, 1)
	all := map[int]net.Conn{2: x.dial(t, 2, at, ""), 3: x.dial(t, 3, at, "yes"), Clients: x.dial(t, Clients, at, "")}
	for from, c := range all {
		took, err := roundTrip(c, 5*time.Second)
		require.NoError(t, err)
		t.Logf("first round trip from %d: %v", from, took)
	}
	for cut := range all {
		require.NoError(t, x.Set(cut, 1, world.Link{Cut: true}))
		for from, c := range all {
			if from != cut {
				_, err := roundTrip(c, 5*time.Second)
				require.NoError(t, err, "only %d is cut, but %d is affected", cut, from)
			}
		}
		_, err := roundTrip(all[cut], 50*time.Millisecond)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "%d is cut", cut)
		require.NoError(t, x.Set(cut, 1, world.Link{}))
		all[cut].SetDeadline(time.Now().Add(5 * time.Second))
		_, err = all[cut].Read(make([]byte, 100))
		require.NoError(t, err, "data is delayed, not lost")
		require.Positive(t, x.Effects(cut, 1).Cut)
	}
}

// TestProxiesIdentifyDualStackDialer dials as Java does, from an IPv6 socket.
func TestProxiesIdentifyDualStackDialer(t *testing.T) {
	t.Parallel()
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer l.Close()
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Skipf("no IPv6: %v", err)
	}
	defer unix.Close(fd)
	at := l.Addr().(*net.TCPAddr)
	require.NoError(t, unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 0))
	require.NoError(t, unix.Connect(fd, &unix.SockaddrInet6{Addr: [16]byte(at.IP.To16()), Port: at.Port}))
	near, err := l.AcceptTCP()
	require.NoError(t, err)
	defer near.Close()
	require.Equal(t, 2, (&proxies{processes: map[int]int{os.Getpid(): 2}}).owner(near))
}

func TestProxyLatency(t *testing.T) {
	t.Parallel()
	x := useProxies(t)
	c := x.dial(t, Clients, x.serveEcho(t, 1), "")
	for _, p := range []path{{Clients, 1}, {1, Clients}} { // either direction delays the round trip
		require.NoError(t, x.Set(p.from, p.to, world.Link{Latency: 100 * time.Millisecond}))
		took, err := roundTrip(c, 5*time.Second)
		require.NoError(t, err)
		require.Greater(t, took, 100*time.Millisecond)
		require.NoError(t, x.Set(p.from, p.to, world.Link{}))
	}
	require.NoError(t, x.Set(Clients, 1, world.Link{LinkFault: world.LinkFault{Delay: time.Millisecond, Loss: 100}}))
	took, err := roundTrip(c, 5*time.Second)
	require.NoError(t, err)
	require.Greater(t, took, retransmitDelay)
	effects := x.Effects(Clients, 1)
	effects.Add(x.Effects(1, Clients))
	require.Equal(t, world.LinkEffects{Lost: 1, Delayed: 1, Late: 2}, effects)
}

func TestCutProxyBlocksConnections(t *testing.T) {
	t.Parallel()
	x := useProxies(t)
	at := x.serveEcho(t, 1)
	require.NoError(t, x.Set(1, Clients, world.Link{Cut: true}))
	gone := x.dial(t, Clients, at, "")
	stays := x.dial(t, Clients, at, "")
	_, err := roundTrip(stays, 50*time.Millisecond)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NoError(t, gone.Close())
	require.NoError(t, x.Set(1, Clients, world.Link{}))
	stays.SetDeadline(time.Now().Add(5 * time.Second))
	_, err = stays.Read(make([]byte, 100))
	require.NoError(t, err)
}

func TestNetworksUseDistinctAddresses(t *testing.T) {
	t.Parallel()
	a := useProxies(t)
	b := useProxies(t)
	require.NotEqual(t, a.Addr(1, 7007), b.Addr(1, 7007))
}

func TestPlainUsesDistinctAddresses(t *testing.T) {
	t.Parallel()
	x := useProxies(t)
	p, err := NewPlain()
	require.NoError(t, err)
	require.NotEqual(t, x.group, p.(*NoFaults).group)
	require.NoError(t, p.Close())
}

func TestLongCutBreaksConnections(t *testing.T) {
	t.Parallel()
	x := useProxies(t)
	x.pipes.cutTimeout = 50 * time.Millisecond
	at := x.serveEcho(t, 1)
	open := x.dial(t, Clients, at, "")
	_, err := roundTrip(open, 5*time.Second)
	require.NoError(t, err)
	require.NoError(t, x.Set(Clients, 1, world.Link{Cut: true}))
	for _, c := range []net.Conn{open, x.dial(t, Clients, at, "")} {
		_, err = roundTrip(c, 20*time.Second)
		require.ErrorIs(t, err, syscall.ECONNRESET)
	}
}
