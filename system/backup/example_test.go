package backup_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/system/backup"
	"ordeal/world"
	"ordeal/world/sim"
)

// A restore with replace undoes a write that followed the backup.
func Example() {
	check := func(_ any, err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "backup")
	check(dir, err)
	defer os.RemoveAll(dir)
	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	cl, err := clustertest.Simulate(w, cluster.DefaultConfig())
	check(cl, err)
	check(cl, cl.Start())

	w.Go(cluster.FirstClient, "client", func(p world.Proc) {
		c, key := cl.Client(p), []byte("color")
		job := &backup.Job{Proc: p, Client: c, Dir: dir, Now: time.Now}
		check(c.Put(key, []byte("blue")))
		check(job.Backup(context.Background(), nil, nil))
		check(c.Put(key, []byte("red")))
		check(job.Restore(context.Background(), true))
		value, _, _, err := c.Get(key)
		fmt.Println(string(value), err)
	})
	w.Run(w.Now().Add(10 * time.Second))
	// Output: blue <nil>
}
