//go:build long && linux

package server_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/client"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
	"ordeal/world/real"
)

var (
	floodBinary   = flag.String("flood-binary", "", "`path` of the command ordeal; by default it is built")
	floodPort     = flag.Int("flood-port", 21000, "first of the 12 `ports` of the flooded cluster")
	floodTime     = flag.Duration("flood-time", 2*time.Second, "`duration` after which a flood is canceled")
	floodCalls    = flag.Int("flood-calls", 1000, "`number` of concurrent calls")
	floodRegions  = flag.Int("flood-regions", 300, "`number` of regions for the floods of PD and of pages")
	floodKeyBytes = flag.Int("flood-key-bytes", 4000, "`size` of their keys")
)

var (
	largeShape = shape{
		name: "large", prefix: 'l', elements: 360, listBytes: region.BatchBytesMax,
		keyBytes: mvcc.KeySizeMax, valueBytes: region.MaxValueSize, period: 48,
	}
	// storeShapes starts with the valid shapes.
	storeShapes = []shape{
		largeShape,
		tinyShape,
		{
			name: "most", prefix: 't', elements: mvcc.KeysMax, listBytes: math.MaxInt,
			keyBytes: 4, valueBytes: 1, primaryBytes: region.BatchBytesMax / mvcc.KeysMax,
		},
		{
			name: "too-copied", prefix: 't', elements: mvcc.KeysMax, listBytes: math.MaxInt,
			keyBytes: 4, primaryBytes: mvcc.KeySizeMax,
		},
		{name: "too-many", elements: wire.CallElementsMax - 100, listBytes: math.MaxInt},
		{name: "too-large", prefix: 'x', elements: 2, listBytes: 60 << 20, keyBytes: 20 << 20, valueBytes: 20 << 20},
	}
	pdShapes = []shape{
		{name: "large", prefix: 'l', elements: 250, listBytes: math.MaxInt, keyBytes: region.MaxKeySize},
		{name: "tiny", prefix: 'r', elements: 1024, listBytes: math.MaxInt, keyBytes: 3},
		{name: "most", prefix: 't', elements: 10_000, listBytes: math.MaxInt, keyBytes: 3},
		{name: "too-many", elements: wire.CallElementsMax - 100, listBytes: math.MaxInt},
		{name: "too-large", prefix: 'x', elements: 1, listBytes: math.MaxInt, keyBytes: 1000 << 10},
	}
)

// process is a node whose data segment is limited to 1 GiB.
type process struct {
	id             world.NodeID
	nodes, clients string
	log            string
	pid            int
	exited         chan struct{}
}

// cappedCluster is three stores and three members of PD with default settings.
type cappedCluster struct {
	txn bool
	// all holds the stores, and then the members.
	all []*process
	kv  *client.Client
}

func startCappedCluster(t *testing.T, txn bool) *cappedCluster {
	dir, binary := t.TempDir(), *floodBinary
	if binary == "" {
		binary = filepath.Join(dir, "ordeal")
		out, err := exec.Command("go", "build", "-o", binary, "../../cmd/ordeal").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	addr := func(i int) string { return fmt.Sprint("127.0.0.1:", *floodPort+i) }
	members := []string{addr(9), addr(10), addr(11)}
	c := &cappedCluster{txn: txn}
	for i := range 6 {
		p := &process{id: cluster.StoreNode(uint64(i + 1)), nodes: addr(i), clients: addr(6 + i), exited: make(chan struct{})}
		role := "store -api=raw"
		if i >= 3 {
			role, p.id = "pd", cluster.PDNode+world.NodeID(i-3)
		} else if txn {
			role = "store -api=txn"
		}
		p.log = filepath.Join(dir, fmt.Sprint(i, ".log"))
		cmd := exec.Command("bash", "-c", fmt.Sprintf(
			"unset GOGC; ulimit -d 1048576; exec %s %s -id=%d -data=%d -listen=%s -clients=%s -pd=%s,%s,%s -pd-clients=%s 2>%s",
			binary, role, i%3+1, i, p.nodes, p.clients, addr(3), addr(4), addr(5), strings.Join(members, ","), p.log))
		cmd.Dir = dir
		require.NoError(t, cmd.Start())
		p.pid = cmd.Process.Pid
		go func() {
			_ = cmd.Wait() // the log has the cause
			close(p.exited)
		}()
		t.Cleanup(func() {
			_ = cmd.Process.Kill() // it may have died
			<-p.exited
		})
		c.all = append(c.all, p)
	}
	var err error
	c.kv, err = client.New(members, client.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { c.kv.Close() })
	require.Eventually(t, func() bool {
		c.requireAlive(t)
		return c.write(t.Context(), nil, []byte("a")) == nil && len(c.terms()) == 3
	}, time.Minute, 100*time.Millisecond)
	return c
}

// write sets keys to a value, in the cluster's API.
func (c *cappedCluster) write(ctx context.Context, value []byte, keys ...[]byte) error {
	var writes []client.Write
	var pairs []*kvrpcpb.KvPair
	for _, key := range keys {
		writes = append(writes, client.Write{Key: key, Value: append(value, 0)[:max(len(value), 1)]})
		pairs = append(pairs, &kvrpcpb.KvPair{Key: key, Value: value})
	}
	if c.txn {
		return c.kv.Transact(ctx, nil, func([]client.Value) ([]client.Write, error) { return writes, nil })
	}
	return c.kv.Do(ctx, func(kv *kvclient.Client) error {
		_, err := kv.BatchPut(pairs)
		return err
	})
}

// load writes the keys that the valid shapes read.
func (c *cappedCluster) load(t *testing.T) {
	write := func(value []byte, keys ...[]byte) {
		require.Eventually(t, func() bool { return c.write(t.Context(), value, keys...) == nil }, time.Minute, time.Millisecond)
	}
	for i := range largeShape.period {
		write(largeValue, largeShape.key(i))
	}
	var keys [][]byte
	for i := range 1 << 16 {
		keys = append(keys, tinyShape.key(i))
	}
	for part := range slices.Chunk(keys, 1024) {
		write(nil, part...)
	}
}

// split creates floodRegions regions.
func (c *cappedCluster) split(t *testing.T) {
	w := real.New(real.Config{})
	var members []world.Addr
	for i, p := range c.all {
		w.SetAddr(p.id, p.nodes)
		if i >= 3 {
			members = append(members, world.Addr{Node: p.id})
		}
	}
	var keys [][]byte
	for i := range *floodRegions {
		keys = append(keys, append(fmt.Appendf(nil, "r%06d", i), make([]byte, *floodKeyBytes)...))
	}
	var err error
	w.Go(cluster.SetupNode, "split", func(p world.Proc) {
		kv := kvclient.New(p, members, kvclient.Options{OpTimeout: time.Minute})
		for part := range slices.Chunk(keys, region.SplitKeysMax) {
			if err == nil {
				_, err = kv.BatchSplit(part, true /* rightDerive */)
			}
		}
	})
	w.Wait()
	require.NoError(t, errors.Join(err, w.Shutdown()))
}

// terms returns the term of each replica of the first region.
func (c *cappedCluster) terms() (terms []uint64) {
	for _, p := range c.all[:3] {
		var replicas []struct{ Region, Term uint64 }
		if getJSON(p, "/replicas.json", &replicas) == nil && len(replicas) > 0 {
			terms = append(terms, replicas[0].Term)
		}
	}
	return terms
}

// elections counts the leaders that the logs of processes report.
func elections(processes []*process) (n int) {
	for _, p := range processes {
		log, _ := os.ReadFile(p.log)
		n += bytes.Count(log, []byte("elected "))
	}
	return n
}

func (c *cappedCluster) requireAlive(t *testing.T) {
	for _, p := range c.all {
		select {
		case <-p.exited:
			log, _ := os.ReadFile(p.log)
			log = log[max(bytes.Index(log, []byte("fatal error")), bytes.Index(log, []byte("panic:")), 0):]
			t.Fatalf("node %d has died:\n%.2500s", p.id, log)
		default:
		}
	}
}

// peakMiB returns the highest value of a field of /proc/PID/status among processes.
func peakMiB(processes []*process, field string) (peak int) {
	for _, p := range processes {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.pid))
		if found := regexp.MustCompile(field + `:\s*(\d+)`).FindSubmatch(status); found != nil {
			kib, _ := strconv.Atoi(string(found[1]))
			peak = max(peak, kib>>10)
		}
	}
	return peak
}

// measure runs a flood beside an ordinary client, and logs its effects. No node may die, and the client
// must be served. Elections are only logged, since a busy machine causes them too.
func (c *cappedCluster) measure(t *testing.T, run func(context.Context, *outcome)) {
	for _, p := range c.all {
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.pid), []byte("5"), 0) // resets VmHWM
	}
	inStores, inPD := elections(c.all[:3]), elections(c.all[3:])
	ctx, cancel := context.WithTimeout(t.Context(), *floodTime)
	var ordinary sync.WaitGroup
	var slowest time.Duration
	var failure error
	ordinary.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			began := time.Now()
			if err := c.write(t.Context(), nil, []byte("a")); err != nil {
				failure = err
			}
			slowest = max(slowest, time.Since(began))
		}
	})
	o := &outcome{}
	run(ctx, o)
	cancel()
	ordinary.Wait()
	t.Logf("RSS of stores %d MiB, of PD %d MiB; data %d MiB; %d responses of %d KiB, %d errors; slowest write %v; "+
		"%d+%d elections, terms %v", peakMiB(c.all[:3], "VmHWM"), peakMiB(c.all[3:], "VmHWM"), peakMiB(c.all, "VmData"),
		o.responses.Load(), o.responseBytes.Load()>>10, o.errors.Load(), slowest.Round(time.Millisecond),
		elections(c.all[:3])-inStores, elections(c.all[3:])-inPD, c.terms())
	if err := o.lastError.Load(); err != nil {
		t.Log("last error:", *err)
	}
	c.requireAlive(t)
	require.NoError(t, failure)
}

// filler returns a filler for the region of a shape's keys, and the region's leader.
func (c *cappedCluster) filler(t *testing.T, s shape) (f filler, leader *process) {
	f.shape = s
	key := []byte{s.prefix, 0}
	if c.txn {
		key = mvcc.Encode(key)
	}
	require.NoError(t, c.kv.Do(t.Context(), func(kv *kvclient.Client) error {
		r, peer, err := kv.LocateRegion(key)
		f.region = &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch(), Peer: peer}
		if err == nil {
			f.timestamp, err = kv.Timestamp()
		}
		return err
	}))
	return f, c.all[max(f.region.GetPeer().GetStoreId(), 1)-1]
}

// route is a way in which calls reach a node.
type route struct {
	name                      string
	conns                     int
	isBatch, isNode, isUnread bool
}

var routes = []route{
	{name: "one", conns: 1},
	{name: "many", conns: 200},
	{name: "unread", conns: 200, isUnread: true},
	{name: "batch", conns: 20, isBatch: true},
	{name: "node", conns: 200, isNode: true},
}

// encode returns the path and the encoding of a request on the route, or nil if the route lacks it.
func (r route) encode(m method, req proto.Message) (path string, encoded []byte) {
	var envelope interface {
		proto.Message
		SetContent(any) bool
	}
	_, isCall := req.(wire.Call)
	switch batched := (&tikvpb.BatchCommandsRequest_Request{}); {
	case !r.isBatch && !r.isNode:
		return m.path, wire.Marshal(req)
	case r.isBatch && isCall && batched.SetContent(req):
		return "/tikvpb.Tikv/BatchCommands", wire.Marshal(batchOf(req))
	case r.isNode && isCall:
		envelope = &ordealpb.Request{}
		if !envelope.SetContent(req) && batched.SetContent(req) {
			req = batched
		}
	default:
		envelope = &ordealpb.PDRequest{}
	}
	if r.isBatch || !envelope.SetContent(req) {
		return "", nil
	}
	return "", wire.Marshal(envelope)
}

// floodNodePort is like flood.run, for the port for nodes.
func floodNodePort(ctx context.Context, t *testing.T, f flood, to *process, o *outcome) {
	w := real.New(real.Config{Listen: map[world.NodeID]string{to.id: to.nodes}})
	for i := range f.calls {
		w.Go(cluster.ProbeNode+world.NodeID(1+i%f.conns), "flood", func(p world.Proc) {
			reply, err := p.Call(world.Addr{Node: to.id}, f.requests[i%len(f.requests)], *floodTime)
			o.add(ctx, len(reply), err)
		})
	}
	w.Wait()
	require.NoError(t, w.Shutdown())
}

// floodMethod floods a store, or else PD, with a method in each shape and on each route.
func (c *cappedCluster) floodMethod(t *testing.T, m method, shapes []shape) {
	seen := map[int]bool{}
	for _, s := range shapes {
		// Shapes do not differ much for a request without keys or lists.
		size := wire.Size(filler{shape: s, region: &kvrpcpb.Context{}}.request(m, 0)) / 64
		if seen[size] {
			continue
		}
		seen[size] = true
		for _, r := range routes {
			t.Run(s.name+"/"+r.name, func(t *testing.T) {
				fill, to := c.filler(t, s)
				if _, isCall := m.request.(wire.Call); !isCall {
					to = c.pdLeader(t)
				}
				f := flood{addr: to.clients, calls: *floodCalls, conns: r.conns, isUnread: r.isUnread}
				for i := 0; i < 4 && (i == 0 || !strings.HasPrefix(s.name, "too")); i++ {
					path, encoded := r.encode(m, fill.request(m, i*s.elements))
					if encoded == nil {
						t.Skip("the route lacks this method")
					}
					f.path, f.requests = path, append(f.requests, encoded)
				}
				c.measure(t, func(ctx context.Context, o *outcome) {
					if r.isNode {
						floodNodePort(ctx, t, f, to, o)
					} else {
						f.run(ctx, t, o)
					}
				})
			})
			c.requireAlive(t)
		}
	}
}

func (c *cappedCluster) pdLeader(t *testing.T) *process {
	var leader struct {
		ID uint64 `json:"member_id"`
	}
	require.Eventually(t, func() bool { return getJSON(c.all[3], "/pd/api/v1/leader", &leader) == nil },
		time.Minute, 10*time.Millisecond)
	return c.all[slices.IndexFunc(c.all, func(p *process) bool { return uint64(p.id) == leader.ID })]
}

func getJSON(from *process, path string, dst any) error {
	resp, err := http.Get("http://" + from.clients + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(dst)
}

// TestFloodedStoresSurvive floods a new cluster with each method of a store.
func TestFloodedStoresSurvive(t *testing.T) {
	for _, txn := range []bool{false, true} {
		for _, m := range storeMethods(txn) {
			t.Run(m.name(), func(t *testing.T) {
				c := startCappedCluster(t, txn)
				if name := m.name(); regexp.MustCompile("Get|Scan$|Checksum|Swap|PessimisticLock|Range").MatchString(name) {
					c.load(t)
				}
				c.floodMethod(t, m, storeShapes)
			})
		}
	}
}

// TestFloodedPDSurvives floods the leader of PD with each method.
func TestFloodedPDSurvives(t *testing.T) {
	c := startCappedCluster(t, false /* txn */)
	c.split(t)
	t.Run("control", func(t *testing.T) { c.measure(t, func(ctx context.Context, _ *outcome) { <-ctx.Done() }) })
	for _, m := range pdMethods() {
		if _, isBootstrap := m.request.(*pdpb.BootstrapRequest); !isBootstrap {
			t.Run(m.name(), func(t *testing.T) { c.floodMethod(t, m, pdShapes) })
			c.requireAlive(t)
		}
	}
}

// httpRoutes returns the methods and paths that the sources of the HTTP servers list.
func httpRoutes(t *testing.T) (all [][]string) {
	for _, file := range []string{"http_api.go", "../../cluster/daemon/serve.go"} {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		all = append(all, regexp.MustCompile(`(?:"|//\t)(GET|POST|DELETE) +(/[^" ]*)`).FindAllStringSubmatch(string(source), -1)...)
	}
	return append(all, []string{"", "GET", "/replicas.json"})
}

// TestFloodedPagesSurvive floods a store and the leader of PD with each HTTP route. Half of the
// requests leave their responses unread.
func TestFloodedPagesSurvive(t *testing.T) {
	c := startCappedCluster(t, false /* txn */)
	c.split(t)
	body := `{"name": "none", "keys": [""` + strings.Repeat(`,""`, 340_000) + "]}"
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, r := range httpRoutes(t) {
		path := regexp.MustCompile(`\{.*\}`).ReplaceAllString(strings.TrimSuffix(r[2], "{$}"), "999999")
		t.Run(r[1]+strings.ReplaceAll(path, "/", " "), func(t *testing.T) {
			targets := []*process{c.all[0], c.pdLeader(t)}
			c.measure(t, func(ctx context.Context, o *outcome) {
				var requests sync.WaitGroup
				for i := range 2 * *floodCalls {
					requests.Go(func() {
						req, _ := http.NewRequestWithContext(ctx, r[1], "http://"+targets[i%2].clients+path, nil)
						if r[1] == http.MethodPost {
							req.Body = io.NopCloser(strings.NewReader(body))
						}
						resp, err := web.Do(req)
						var n int64
						if err == nil {
							defer resp.Body.Close()
							if i%4 < 2 && resp.ContentLength < 0 {
								<-ctx.Done()
							}
							n, err = io.Copy(io.Discard, resp.Body)
						}
						o.add(ctx, int(n), err)
					})
				}
				requests.Wait()
			})
		})
		c.requireAlive(t)
	}
}
