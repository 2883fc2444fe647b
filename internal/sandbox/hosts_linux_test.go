package sandbox

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// TestWithLoopbackName checks a name with a loopback address, with another address, and with none.
func TestWithLoopbackName(t *testing.T) {
	t.Parallel()
	require.Equal(t, "127.0.1.1 db\n", withLoopbackName("127.0.1.1 db\n", "db"))
	require.Equal(t, "127.0.0.1 db.example DB\n", withLoopbackName("172.17.0.2 db.example DB\n", "db"))
	require.Equal(t, "10.0.0.1 db2 # db\n127.0.0.1 db\n", withLoopbackName("10.0.0.1 db2 # db", "db"))
}

// TestUnlistedHostNameResolves checks the hosts file in namespaces that have a new host name.
func TestUnlistedHostNameResolves(t *testing.T) {
	t.Parallel()
	thread := NewThread()
	defer thread.Stop()
	err := thread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWUTS); err != nil {
			return err
		}
		return unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	})
	if err != nil {
		t.Skip("no namespaces: ", err)
	}
	require.NoError(t, thread.Do(func() error { return unix.Sethostname([]byte("unlisted")) }))
	require.NoError(t, thread.Do(resolveHostName))
	var hosts []byte
	require.NoError(t, thread.Do(func() (err error) {
		hosts, err = os.ReadFile(hostsPath)
		return err
	}))
	require.Contains(t, string(hosts), "\n127.0.0.1 unlisted\n")
}
