package seaweedfs

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pingcap/log"
	"github.com/stretchr/testify/require"
)

const (
	stores = 3
	// startTimeout and stopTimeout are the timeouts for the cluster to start and to stop.
	startTimeout, stopTimeout = time.Minute, 20 * time.Second
)

func TestMain(m *testing.M) {
	if logger, properties, err := log.InitLogger(&log.Config{Level: "fatal"}); err == nil {
		log.ReplaceGlobals(logger, properties) // the client logs every error that it retries
	}
	m.Run()
}

// cluster is an `ordeal up` process with its six nodes.
type cluster struct {
	program, data string
	pdMembers     []string
	// pids maps store IDs to process IDs.
	pids map[int]int
}

// start builds the ordeal binary and runs a cluster with the given API until the test ends.
func start(t *testing.T, api string) *cluster {
	dir := t.TempDir()
	c := &cluster{program: filepath.Join(dir, "ordeal"), data: filepath.Join(dir, "data"), pids: map[int]int{}}
	build := exec.Command("go", "build", "-o", c.program, "./cmd/ordeal")
	build.Dir = "../../.."
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	output, err := os.Create(filepath.Join(dir, "up.txt"))
	require.NoError(t, err)
	up := exec.Command(c.program, "up", "-api="+api, "-port=0", "-data="+c.data)
	up.Stdout = output
	up.Stderr = os.Stderr
	require.NoError(t, up.Start())
	t.Cleanup(func() {
		_ = up.Process.Signal(syscall.SIGTERM)
		late := time.AfterFunc(stopTimeout, func() { _ = up.Process.Kill() })
		defer late.Stop()
		_ = up.Wait()
	})

	// "ordeal up" prints the process ID of each store, and mentions Ctrl-C once it is ready.
	require.Eventually(t, func() bool {
		text, err := os.ReadFile(output.Name())
		for _, found := range regexp.MustCompile(`store(\d+) +process (\d+)`).FindAllSubmatch(text, -1) {
			id, _ := strconv.Atoi(string(found[1]))
			c.pids[id], _ = strconv.Atoi(string(found[2]))
		}
		return err == nil && strings.Contains(string(text), "Ctrl-C")
	}, startTimeout, 20*time.Millisecond)
	text, err := os.ReadFile(filepath.Join(c.data, "cluster.json"))
	require.NoError(t, err)
	var all struct{ PD []struct{ Clients string } }
	require.NoError(t, json.Unmarshal(text, &all))
	for _, p := range all.PD {
		c.pdMembers = append(c.pdMembers, p.Clients)
	}
	return c
}

// killAndRestart kills a store and restarts it.
func (c *cluster) killAndRestart(t *testing.T, id int) {
	require.NoError(t, syscall.Kill(c.pids[id], syscall.SIGKILL))
	again := exec.Command(c.program, "store", fmt.Sprintf("-config=%s/store%d.toml", c.data, id))
	require.NoError(t, again.Start())
	c.pids[id] = again.Process.Pid
	ended := make(chan error, 1)
	go func() { ended <- again.Wait() }()
	t.Cleanup(func() {
		_ = again.Process.Kill()
		<-ended
	})
}
