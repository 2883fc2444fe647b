package process

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemedyFor(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]string{
		"starting\nflag provided but not defined: -peers":                    "rejects its options",
		"db: error: unrecognized arguments: -x":                              "rejects its options",
		`"root" execution of the PostgreSQL server is not permitted.`:        "unprivileged: true",
		"node.sh: 3: initdb: not found":                                      "not in PATH",
		"open db.conf: no such file or directory\nINFO bye":                  "$SRC/NAME",
		"open db.conf: no such file or directory\nfatal: mmap: out of space": "",
		"open /proc/self/maps: no such file or directory":                    "",
		"fatal: fallocate: invalid argument":                                 "",
	} {
		remedy := remedyFor(errorLines(strings.Split(log, "\n")))
		require.Contains(t, remedy, want, log)
		require.Equal(t, want == "", remedy == "", log)
	}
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
	t.Parallel()
	if _, err := os.Stat("/proc/self/net/tcp"); err != nil {
		t.Skip("this machine has no socket tables")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	require.Contains(t, listeners([]int{os.Getpid()}), netip.MustParseAddrPort(l.Addr().String()))
}
