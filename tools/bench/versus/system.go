package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/prometheus/procfs"
)

// system is the store, or a peer with which it is compared.
type system struct {
	name string
	// newCluster returns a stopped cluster that keeps its data in dir, and is suitable for the data set.
	newCluster func(dir string, data *dataSet) cluster
}

// pair holds a value for each system: first for the store, and then for its peer.
type pair[T any] [2]T

// cluster consists of three replicas, each in a process of its own.
type cluster interface {
	// start starts the processes, with the data that they have left. They may not serve yet.
	start(ctx context.Context) error
	// prepare arranges the regions or the connections of a serving cluster for a measurement.
	prepare(ctx context.Context) error
	// connect returns a client that remains valid until kill. etcd ignores the library.
	connect(ctx context.Context, l library) (client, error)
	// connectAnew returns a client that shares no connection with others.
	connectAnew(ctx context.Context) (client, io.Closer, error)
	// checkRegions returns an error if the regions no longer match the data set.
	checkRegions(ctx context.Context) error
	// pids returns the IDs of all processes.
	pids() []int
	// killLeader kills the process that leads the first key.
	killLeader(ctx context.Context) error
	// kill kills all processes and closes the clients. It may be called at any time.
	kill()
	// backUp saves all data to path.
	backUp(ctx context.Context, path string) error
	// restore starts a new cluster with the data of a backup.
	restore(ctx context.Context, path string) error
}

// client performs linearizable calls. It is safe for concurrent use.
type client interface {
	get(ctx context.Context, key []byte) ([]byte, error)
	put(ctx context.Context, key, value []byte) error
	delete(ctx context.Context, key []byte) error
	compareAndSwap(ctx context.Context, key, old, value []byte) (swapped bool, err error)
	// putAll writes pairs, atomically if they are in one region.
	putAll(ctx context.Context, keys, values [][]byte) error
	// scan returns the values in [start, end), of which there are n.
	scan(ctx context.Context, start, end []byte, n int) ([][]byte, error)
	// update atomically replaces the values of keys by the result of change. After a conflict, it tries
	// again if retry returns true, and otherwise returns errConflict.
	update(ctx context.Context, keys [][]byte, change func([][]byte) [][]byte, retry func() bool) error
}

// storeSystem returns the store, whose executable it builds unless the options name one.
func storeSystem(o options) (_ system, err error) {
	if o.ordeal == "" {
		o.ordeal = filepath.Join(o.dir, "ordeal")
		err = execute("../../..", "go", "build", "-o", o.ordeal, "./cmd/ordeal")
	}
	return system{name: "Ordeal", newCluster: func(dir string, data *dataSet) cluster {
		return &ordealCluster{program: o.ordeal, dir: dir, data: data}
	}}, err
}

// etcdSystem builds and returns etcd.
func etcdSystem() (system, error) {
	bin, err := buildEtcd()
	newCluster := func(dir string, _ *dataSet) cluster { return &etcdCluster{bin: bin, dir: dir} }
	return system{name: "etcd", newCluster: newCluster}, err
}

var dragonboatSystem = system{name: "Dragonboat", newCluster: func(dir string, data *dataSet) cluster {
	return &dragonboatCluster{dir: dir, data: data}
}}

// execute runs a command in a directory. Its output is part of the error.
func execute(dir, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}

const (
	// attemptTimeout bounds one attempt of retry, and retryTimeout all of them.
	attemptTimeout = 250 * time.Millisecond
	retryTimeout   = 2 * time.Minute
	retryPause     = 5 * time.Millisecond
)

// retry calls f until it succeeds, and otherwise returns its last error.
func retry(ctx context.Context, f func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(retryPause) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := f(attempt)
		cancel()
		if err == nil || ctx.Err() != nil || time.Since(began) > retryTimeout {
			return err
		}
	}
}

// awaitService waits until a cluster accepts writes at the start, in the middle and at the end of the
// data set. It returns the client that it has used.
func awaitService(ctx context.Context, c cluster, data *dataSet) (client, error) {
	cl, err := c.connect(ctx, ownLibrary)
	for region := 0; region < regions && err == nil; region++ {
		i := region * data.regionKeys()
		err = retry(ctx, func(ctx context.Context) error { return cl.put(ctx, key(i), data.value(i)) })
	}
	return cl, err
}

// startServing starts a cluster, and waits until it serves.
func startServing(ctx context.Context, c cluster, data *dataSet) (client, error) {
	if err := c.start(ctx); err != nil {
		return nil, err
	}
	return awaitService(ctx, c, data)
}

// sumOver returns the sum of a figure over processes.
func sumOver(pids []int, figure func(procfs.Proc) (float64, error)) (sum float64, err error) {
	for _, pid := range pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return 0, fmt.Errorf("a server has exited: %w", err)
		}
		value, err := figure(p)
		if err != nil {
			return 0, err
		}
		sum += value
	}
	return sum, nil
}

// cpuSeconds returns the CPU time that a process has used.
func cpuSeconds(p procfs.Proc) (float64, error) {
	stat, err := p.Stat()
	return stat.CPUTime(), err
}

// pssMiB returns the memory of a process. Processes divide the pages that they share.
func pssMiB(p procfs.Proc) (float64, error) {
	rollup, err := p.ProcSMapsRollup()
	return float64(rollup.Pss) / (1 << 20), err
}

// progress prints a line to standard error.
func progress(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
