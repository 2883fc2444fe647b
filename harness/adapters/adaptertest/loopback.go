package adaptertest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/internal/network"
)

// loopback is a network in which nothing can be hurt. Each node has an address of its own in 127.0.0.0/8, and so the
// usual ports: no other test can have them.
type loopback struct {
	network.Network // nil: what only a trial calls
	t               *testing.T
	prefix          string
	// apart has others reach a port by another address than the one that it listens on.
	apart bool
	mu    sync.Mutex
	doors map[string]bool
}

// The last numbers of addresses: that which marks a network as taken, and how far a node's door is from it.
const (
	claimed  = 254
	doorFrom = 100
)

// claimPort is one that no system uses.
const claimPort = 49999

func newLoopback(t *testing.T, apart bool) *loopback {
	for range 100 {
		prefix := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(255))
		claim, err := net.Listen("tcp", fmt.Sprintf("%s%d:%d", prefix, claimed, claimPort))
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = claim.Close() }) // it only marked the network as taken
		return &loopback{t: t, prefix: prefix, apart: apart, doors: make(map[string]bool)}
	}
	require.Fail(t, "no free network was found in 127.0.0.0/8")
	return nil
}

func (l *loopback) Listen(node, port int) string {
	return l.prefix + strconv.Itoa(node) + ":" + strconv.Itoa(port)
}

func (l *loopback) Addr(node, port int) string {
	if !l.apart {
		return l.Listen(node, port)
	}
	addr := l.prefix + strconv.Itoa(node+doorFrom) + ":" + strconv.Itoa(port)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.doors[addr] {
		l.doors[addr] = true
		door, err := net.Listen("tcp", addr)
		require.NoError(l.t, err)
		l.t.Cleanup(func() { _ = door.Close() }) // that ends the loop below
		go serve(door, l.Listen(node, port))
	}
	return addr
}

// serve joins each connection to one to target.
func serve(door net.Listener, target string) {
	for {
		in, err := door.Accept()
		if err != nil {
			return
		}
		go join(in, target)
	}
}

// join carries bytes both ways until one side ends. Errors end a stream as its end does.
func join(in net.Conn, target string) {
	defer func() { _ = in.Close() }()
	out, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(out, in)
		_ = out.Close()
	}()
	_, _ = io.Copy(in, out)
	_ = out.Close()
}
