// Command stored fills a cluster of some build, backs it up, and kills it under load. It leaves
// ordeal-data, backup and expected.json in a directory. make.sh runs it.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/client"
	"ordeal/system/kvclient"
)

var (
	program = flag.String("ordeal", "", "the build")
	api     = flag.String("api", "raw", "raw or txn")
	dir     = flag.String("dir", "", "an empty directory")
)

// expected is the content of expected.json.
type expected struct {
	// Backup and Acknowledged hold the pairs of the backup, and those of the cluster.
	Backup, Acknowledged map[string]string
	// Unknown lists the writes that were in flight. Each has taken effect entirely or not at all.
	Unknown []map[string]string
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// cluster is a running `ordeal up`.
type cluster struct {
	up     *exec.Cmd
	nodes  []int
	client *client.Client
}

func start() *cluster {
	c := &cluster{up: exec.Command(*program, "up", "-port=0", "-api="+*api)}
	c.up.Dir = *dir
	c.up.Stderr = os.Stderr
	out, err := c.up.StdoutPipe()
	must(err)
	must(c.up.Start())
	node := regexp.MustCompile(`process (\d+)`)
	for lines := bufio.NewScanner(out); lines.Scan() && !strings.Contains(lines.Text(), "Ctrl-C"); {
		if found := node.FindStringSubmatch(lines.Text()); found != nil {
			pid, err := strconv.Atoi(found[1])
			must(err)
			c.nodes = append(c.nodes, pid)
		}
	}
	topology, err := daemon.ReadTopology(filepath.Join(*dir, "ordeal-data", "cluster.json"))
	must(err)
	c.client, err = client.New([]string{topology.PD[0].Clients}, client.Options{Timeout: 3 * time.Second})
	must(err)
	return c
}

func ctl(args ...string) {
	cmd := exec.Command(*program, append([]string{"ctl", "-timeout=30s"}, args...)...)
	cmd.Dir = *dir
	if out, err := cmd.CombinedOutput(); err != nil {
		log.Fatalf("ctl %v: %v: %s", args, err, out)
	}
}

// write applies the writes atomically. A raw cluster takes only one.
func (c *cluster) write(writes ...client.Write) error {
	ctx := context.Background()
	switch {
	case *api == "txn":
		return c.client.Transact(ctx, nil, func([]client.Value) ([]client.Write, error) { return writes, nil })
	case writes[0].Delete:
		return c.client.Delete(ctx, writes[0].Key)
	}
	return c.client.Put(ctx, writes[0].Key, writes[0].Value)
}

// change writes, overwrites and deletes keys, with values of many sizes.
func (c *cluster) change(pairs map[string]string, round int) {
	for i := round; i < 78; i += round + 1 {
		key := fmt.Sprintf("%c\x00é%d", 'a'+i%26, i)
		w := client.Write{Key: []byte(key), Delete: round > 0 && i%5 == 0}
		delete(pairs, key)
		if !w.Delete {
			pairs[key] = fmt.Sprint(round, strings.Repeat(key, 1<<(i%11)))
			w.Value = []byte(pairs[key])
		}
		must(c.write(w))
	}
}

// ingest adds a pair by an import, if the cluster has those.
func (c *cluster) ingest(pairs map[string]string) {
	must(c.client.Do(context.Background(), func(kv *kvclient.Client) error {
		part := kv.Part([]byte("q+"), []byte("q,"))
		if *api == "txn" || !part.CanIngest() {
			return nil
		}
		if _, err := part.Mark(); err != nil {
			return err
		}
		pairs["q+"] = "ingested"
		return part.Ingest([]*kvrpcpb.KvPair{{Key: []byte("q+"), Value: []byte("ingested")}})
	}))
}

// killUnderLoad kills all nodes while several clients write.
func (c *cluster) killUnderLoad(want *expected) {
	const writers, writesBeforeKill = 4, 100
	var mu sync.Mutex
	var wg sync.WaitGroup
	written := 0
	for writer := range writers {
		wg.Go(func() {
			for i := 0; ; i++ {
				pairs := map[string]string{fmt.Sprint("b", writer, "-", i): fmt.Sprint(i)}
				if *api == "txn" {
					pairs[fmt.Sprint("y", writer, "-", i)] = fmt.Sprint(-i)
				}
				var writes []client.Write
				for key, value := range pairs {
					writes = append(writes, client.Write{Key: []byte(key), Value: []byte(value)})
				}
				err := c.write(writes...)

				mu.Lock()
				if err != nil {
					want.Unknown = append(want.Unknown, pairs)
					mu.Unlock()
					return
				}
				maps.Copy(want.Acknowledged, pairs)
				if written++; written == writesBeforeKill {
					c.kill()
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if written < writesBeforeKill {
		c.kill()
		log.Fatal("the writes failed before the kill")
	}
}

func (c *cluster) kill() {
	for _, pid := range c.nodes {
		must(syscall.Kill(pid, syscall.SIGKILL))
	}
	must(c.up.Process.Kill())
}

func main() {
	flag.Parse()
	want := expected{Acknowledged: map[string]string{}}
	c := start()
	c.change(want.Acknowledged, 0)
	ctl("split", "h")
	ctl("split", "p")
	must(c.client.Close())
	must(c.up.Process.Signal(os.Interrupt))
	must(c.up.Wait())

	// The restart has moved the first round from the logs into tables.
	c = start()
	c.change(want.Acknowledged, 1)
	ctl("backup", "backup")
	want.Backup = maps.Clone(want.Acknowledged)
	c.change(want.Acknowledged, 2)
	c.ingest(want.Acknowledged)
	c.killUnderLoad(&want)

	text, err := json.Marshal(want)
	must(err)
	must(os.WriteFile(filepath.Join(*dir, "expected.json"), text, 0o600))
}
