package network

import (
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/sandbox"
)

var testSandbox *sandbox.Sandbox

// TestMain runs all tests in a sandbox so that they can create networks.
func TestMain(m *testing.M) {
	if at := os.Getenv(dialVariable); at != "" {
		relay(at)
		return
	}
	sandbox.Child()
	var code int
	var err error
	testSandbox, code, err = sandbox.Enter()
	if testSandbox == nil {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// sharedNamespaces is shared by all tests, because a sandbox supports only one network. Each test
// uses distinct nodes.
var sharedNamespaces = sync.OnceValues(func() (*namespaces, error) {
	return newNamespaces(os.Getenv(bridgeVariable) == "")
})

// bridgeVariable is set to run the tests without a bridge.
const bridgeVariable = "NETWORK_TEST_NO_BRIDGE"

func useNamespaces(t *testing.T) *namespaces {
	t.Helper()
	if testSandbox.Features.Namespaces != "" {
		t.Skip("no namespaces: " + testSandbox.Features.Namespaces)
	}
	n, err := sharedNamespaces()
	require.NoError(t, err)
	return n
}

// serve starts an echo server on a node.
func (n *namespaces) serve(t *testing.T, node int) string {
	t.Helper()
	at := n.Listen(node, 7)
	var l net.Listener
	require.NoError(t, n.runInNode(node, func() (err error) {
		l, err = net.Listen("tcp", at)
		return err
	}))
	echo(t, l)
	return n.Addr(node, 7)
}

// echo serves l until the test ends, sending all received data back.
func echo(t *testing.T, l net.Listener) {
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				io.Copy(c, c)
			}()
		}
	}()
}

// dial connects to an address from a node's namespace, or from the test's own if from is Clients.
func (n *namespaces) dial(t *testing.T, from int, to string) net.Conn {
	t.Helper()
	var c net.Conn
	dial := func() (err error) {
		c, err = net.DialTimeout("tcp", to, 2*time.Second)
		return err
	}
	if from == Clients {
		require.NoError(t, dial())
	} else {
		require.NoError(t, n.runInNode(from, dial))
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func (n *namespaces) runInNode(node int, f func() error) error {
	n.mu.Lock()
	r, err := n.netnsOf(node)
	n.mu.Unlock()
	if err != nil {
		return err
	}
	return r.runInside(f)
}

// roundTrip returns the round-trip time of an echo request, or an error on timeout.
func roundTrip(c net.Conn, within time.Duration) (time.Duration, error) {
	began := time.Now()
	word := []byte(strconv.FormatInt(began.UnixNano(), 10))
	c.SetDeadline(began.Add(within))
	if _, err := c.Write(word); err != nil {
		return 0, err
	}
	response := make([]byte, len(word))
	_, err := io.ReadFull(c, response)
	if err == nil && string(response) != string(word) {
		err = fmt.Errorf("sent %s, received %s", word, response)
	}
	return time.Since(began), err
}
