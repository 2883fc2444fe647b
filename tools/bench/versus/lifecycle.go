package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// lifecycleName is the name by which -run selects the figures of this file.
const lifecycleName = "lifecycle"

// gigabyte is the data of a restart, a backup and a restore. Its large values keep etcd within its
// default quota.
var gigabyte = &dataSet{keys: 1_000_000_000 / (64 << 10), valueBytes: 64 << 10}

// memoryLoadTime is the duration of the puts after which the memory is measured.
const memoryLoadTime = 10 * time.Second

// figure is a measurement for which less is better. Its name includes the unit.
type figure struct {
	name  string
	value float64
}

// compareLifecycles measures the lifecycle of each system once.
func compareLifecycles(ctx context.Context, o options, systems pair[system]) (figures pair[[]figure], err error) {
	for i := range systems {
		l := &lifecycle{options: o, system: systems[i]}
		l.dir = filepath.Join(o.dir, lifecycleName)
		err := l.run(ctx)
		figures[i] = l.figures
		if err != nil {
			return figures, fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return figures, nil
}

// lifecycle takes a system from its first start to a restore.
type lifecycle struct {
	options
	system
	figures []figure
	// err is the first error. Later steps do nothing.
	err error
}

func (l *lifecycle) run(ctx context.Context) error {
	defer os.RemoveAll(l.dir)
	c := l.newCluster(filepath.Join(l.dir, "first"), gigabyte)
	defer c.kill()
	var cl client
	start := func() (err error) {
		cl, err = startServing(ctx, c, gigabyte)
		return err
	}

	l.time("first start", start)
	l.do(func() error { return c.prepare(ctx) })
	l.do(func() error { return l.measureMemory(ctx, c) })
	l.do(func() error { return gigabyte.fill(ctx, cl, gigabyte.indexes()) })
	l.do(func() error { return awaitIdle(c.pids()) })
	backup := filepath.Join(l.dir, "backup")
	l.time("backup of 1 GB", func() error { return c.backUp(ctx, backup) })
	c.kill()
	l.time("restart with 1 GB", start)
	l.do(func() error { return awaitIdle(c.pids()) })
	l.time("failover", func() error {
		if err := c.killLeader(ctx); err != nil {
			return err
		}
		_, err := awaitService(ctx, c, gigabyte)
		return err
	})
	c.kill()

	restored := l.newCluster(filepath.Join(l.dir, "second"), gigabyte)
	defer restored.kill()
	l.time("restore of 1 GB", func() (err error) {
		if err := restored.restore(ctx, backup); err != nil {
			return err
		}
		cl, err = awaitService(ctx, restored, gigabyte)
		return err
	})
	l.do(func() error {
		last := gigabyte.keys - 1
		value, err := cl.get(ctx, key(last))
		if err != nil {
			return err
		}
		return (&worker{measurement: &measurement{data: gigabyte}}).verify(last, value)
	})
	return l.err
}

// do performs a step, unless an earlier one has failed.
func (l *lifecycle) do(step func() error) {
	if l.err == nil {
		l.err = step()
	}
}

// time performs a step, and records its duration.
func (l *lifecycle) time(name string, step func() error) {
	l.do(func() error {
		began := time.Now()
		if err := step(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		l.record(name+", s", time.Since(began).Seconds())
		return nil
	})
}

// measureMemory records the memory of all nodes after a load of puts.
func (l *lifecycle) measureMemory(ctx context.Context, c cluster) error {
	o := l.options
	o.window = memoryLoadTime
	if _, err := measure(ctx, o, c, row{call: put, clients: 256, data: small}, 0); err != nil {
		return err
	}
	memory, err := sumOver(c.pids(), pssMiB)
	l.record("memory under puts, MiB", memory)
	return err
}

func (l *lifecycle) record(name string, value float64) {
	progress("%s: %s: %.2f", l.name, name, value)
	l.figures = append(l.figures, figure{name: name, value: value})
}
