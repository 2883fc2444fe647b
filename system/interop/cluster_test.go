package interop

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/pingcap/log"
	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/rawkv"
)

const (
	stores = 3
	// startTimeout is the timeout for the cluster to start on a loaded machine.
	startTimeout = 30 * time.Second
	stopTimeout  = 10 * time.Second
)

// program is the path of the ordeal binary.
var program string

// running is the cluster shared by all raw API tests. Each test uses its own keys.
var running *cluster

func TestMain(m *testing.M) {
	flag.StringVar(&program, "ordeal", "", "path of the executable to test (default: a build of this checkout)")
	flag.Parse()
	os.Exit(runAll(m))
}

func runAll(m *testing.M) int {
	conf := &log.Config{Level: "fatal"} // the clients log every error that they retry
	if logger, properties, err := log.InitLogger(conf); err == nil {
		log.ReplaceGlobals(logger, properties)
	}
	dir, err := os.MkdirTemp("", "interop")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if program == "" {
		program = filepath.Join(dir, "ordeal")
		build := exec.Command("go", "build", "-o", program, "./cmd/ordeal")
		build.Dir = "../.."
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "%v: %s", err, out)
			return 1
		}
	}
	running, err = start(filepath.Join(dir, "data"))
	if err != nil {
		fmt.Fprintln(os.Stderr, "start cluster:", err)
		return 1
	}
	code := m.Run()
	if err := running.stop(); err != nil {
		fmt.Fprintln(os.Stderr, "stop cluster:", err)
		return 1
	}
	return code
}

// cluster is an `ordeal up` process with its six nodes.
type cluster struct {
	up *exec.Cmd
	// pdMembers are the client addresses of PD, as host:port.
	pdMembers []string
	stores    []string
}

func start(data string, args ...string) (*cluster, error) {
	c := &cluster{up: exec.Command(program, append([]string{"up", "-port=0", "-data=" + data}, args...)...)}
	output, err := os.Create(data + ".txt")
	if err != nil {
		return nil, err
	}
	defer output.Close() // the child process has its own descriptor
	c.up.Stdout = output
	c.up.Stderr = os.Stderr
	if err := c.up.Start(); err != nil {
		return nil, err
	}
	return c, c.await(filepath.Join(data, "cluster.json"))
}

// find reads the nodes' client addresses from file.
func (c *cluster) find(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	type nodeAddrs struct{ Clients string }
	var all struct{ PD, Stores []nodeAddrs }
	if err := json.Unmarshal(text, &all); err != nil {
		return err
	}
	c.pdMembers = nil
	c.stores = nil
	for _, p := range all.PD {
		c.pdMembers = append(c.pdMembers, p.Clients)
	}
	for _, p := range all.Stores {
		c.stores = append(c.stores, p.Clients)
	}
	return nil
}

// await waits until the first region has all its replicas. file lists the nodes' addresses once
// they have started.
func (c *cluster) await(file string) error {
	end := time.Now().Add(startTimeout)
	for {
		var regions []region
		err := c.find(file)
		if err == nil {
			regions, err = c.regions()
		}
		if err == nil && len(regions) > 0 && len(regions[0].Peers) == stores && regions[0].Leader != nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("not ready after %v: %v, regions %+v", startTimeout, err, regions)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (c *cluster) stop() error {
	if err := c.up.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	late := time.AfterFunc(stopTimeout, func() { _ = c.up.Process.Kill() }) // Wait reports the kill
	defer late.Stop()
	return c.up.Wait()
}

// region is a region in PD's HTTP API. Keys are hexadecimal.
type region struct {
	ID       uint64 `json:"id"`
	StartKey string `json:"start_key"`
	EndKey   string `json:"end_key"`
	Peers    []peer `json:"peers"`
	Leader   *peer  `json:"leader"`
	Epoch    struct {
		ConfVer uint64 `json:"conf_ver"`
		Version uint64 `json:"version"`
	} `json:"epoch"`
}

type peer struct {
	ID      uint64 `json:"id"`
	StoreID uint64 `json:"store_id"`
}

func (c *cluster) regions() ([]region, error) {
	var all struct{ Regions []region }
	err := c.http(http.MethodGet, "regions", nil, &all)
	return all.Regions, err
}

// addOperator submits an operator to PD.
func (c *cluster) addOperator(what map[string]any) error {
	return c.http(http.MethodPost, "operators", what, nil)
}

// http sends an HTTP request to the first PD member that responds.
func (c *cluster) http(method, path string, body, result any) error {
	sent, err := json.Marshal(body)
	if err != nil {
		return err
	}
	for _, at := range c.pdMembers {
		req, err := http.NewRequest(method, "http://"+at+"/pd/api/v1/"+path, bytes.NewReader(sent))
		if err != nil {
			return err
		}
		resp, httpErr := http.DefaultClient.Do(req)
		err = httpErr
		if err != nil {
			continue
		}
		defer resp.Body.Close()
		got, err := io.ReadAll(resp.Body)
		switch {
		case err != nil:
			return err
		case resp.StatusCode != http.StatusOK:
			return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, got)
		case result != nil:
			return json.Unmarshal(got, result)
		}
		return nil
	}
	return fmt.Errorf("%s %s: no member responded", method, path)
}

// connect returns a raw client of TiKV's client-go.
func connect(t *testing.T, opts ...rawkv.ClientOpt) *rawkv.Client {
	t.Helper()
	c, err := rawkv.NewClientWithOpts(context.Background(), running.pdMembers, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c.SetAtomicForCAS(true)
}
