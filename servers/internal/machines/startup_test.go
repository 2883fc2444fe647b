package machines

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
)

// serialSystem never responds to a probe that arrives while another is in progress.
type serialSystem struct {
	*fake.Counter
	busy *atomic.Bool
}

func (s serialSystem) Ready(ctx context.Context, _ *servers.Node) error {
	if s.busy.Swap(true) {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(time.Millisecond)
	s.busy.Store(false)
	return nil
}

func TestServerThatDropsConcurrentRequestsStarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, serialSystem{new(fake.Counter), new(atomic.Bool)})
		require.ErrorIs(t, s.Startup.probeAll(), context.DeadlineExceeded, "later, that is a failure")
		s.ready.Store(false)
		require.NoError(t, s.Startup.probeAll())
	})
}

func TestDiagnosePorts(t *testing.T) {
	t.Parallel()
	const refused = "dial tcp 10.9.0.1:7000: connect: connection refused"
	for _, c := range []struct {
		listens, arg, err, want string
		isMistake, isFinal      bool
	}{
		{listens: "127.0.0.1:7000", err: refused, want: "instead of localhost", isMistake: true, isFinal: true},
		{listens: "[::1]:7000", err: "Connection refused", want: "instead of localhost", isMistake: true},
		{listens: "[::]:7001", err: refused, want: "but not on port 7000", isMistake: true},
		{listens: "10.9.0.1:7001", arg: "-port=7000", err: refused, want: "but not on port 7000"},
		{listens: "10.9.0.1:7000", err: "no leader", want: "n1 listens on 10.9.0.1:7000"},
		{listens: "10.9.0.1:7000", err: refused},
	} {
		listening := []netip.AddrPort{netip.MustParseAddrPort(c.listens)}
		d := diagnosePorts("n1", "10.9.0.1", listening, []string{c.arg}, errors.New(c.err))
		require.Contains(t, d.text, c.want, c)
		require.Equal(t, portDiagnosis{text: d.text, isMistake: c.isMistake, isFinal: c.isFinal}, d, c)
	}
}

func TestListeners(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	if _, err := os.Stat("/proc/self/net/tcp"); err != nil {
		t.Skip("this machine has no socket tables")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	require.Contains(t, listeners([]int{os.Getpid()}), netip.MustParseAddrPort(l.Addr().String()))
}

func TestExplainWait(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := prepare(t, Config{}, nil /* now */)
	s.Startup.ExplainWait(&out)
	s.Startup.notReady.Store(new(errors.New("n1: connection refused")))
	s.Startup.ExplainWait(&out)
	s.ready.Store(true)
	s.Startup.ExplainWait(&out)
	require.Equal(t, "waiting at most 1m0s for the nodes: n1: connection refused\n", out.String())
}

func TestStartAdvice(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{}) // which starts no process here
	advice, _ := s.Startup.startAdvice()
	require.Empty(t, advice)
	m.args = []string{"db", "a b"}
	advice, _ = s.Startup.startAdvice()
	require.Contains(t, advice, "the client's port")

	const command = "\n" + `the command of n1 was ["db" "a b"]`
	m.lastExits.Store(&exitHistory{consecutive: 1})
	advice, isMistake := s.Startup.startAdvice()
	require.Equal(t, command, advice, "the client is not why a node exits")
	require.False(t, isMistake)

	m.lastExits.Store(&exitHistory{consecutive: 1, errors: []string{"unknown flag: -a", "fatal: giving up"}})
	advice, isMistake = s.Startup.startAdvice()
	require.Equal(t, "\nthe first errors in the log of n1:\n    unknown flag: -a\n    fatal: giving up"+command+
		"\nthe server rejects its options; correct them in start, files or -args", advice)
	require.True(t, isMistake)
}

// slowSystem is a system whose probes take a given time.
type slowSystem struct {
	fake.Counter
	delay time.Duration
}

func (s *slowSystem) Ready(ctx context.Context, _ *servers.Node) error {
	select {
	case <-time.After(s.delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestNodeServesIfItRespondsWithinTheTimeoutOfARequest(t *testing.T) {
	t.Parallel()
	for delay, want := range map[time.Duration]bool{2 * queryTimeout: true, 5 * queryTimeout: false} {
		synctest.Test(t, func(t *testing.T) {
			cfg := Config{Adapter: &slowSystem{delay: delay}, Nodes: 1, Timeout: 4 * queryTimeout, WrapBackend: fake.Idle}
			s := prepare(t, cfg, fake.Clock())
			s.ready.Store(true)
			require.NoError(t, s.Start())
			require.Equal(t, want, s.processes.Serves(nil, 1), delay)
		})
	}
}
