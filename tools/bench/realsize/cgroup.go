package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/prometheus/procfs"
)

const (
	// cgroupRoot is the usual mount point of the control groups.
	cgroupRoot = "/sys/fs/cgroup"
	// quotaPeriodMicros is the kernel's default period for a quota of processor time.
	quotaPeriodMicros = 100_000
)

// limitCPU moves the nodes into a new control group, in which they share the given number of cores.
// The returned function moves them back and removes the group. limitCPU usually needs root.
func limitCPU(name string, nodes []*node, cores float64) (lift func() error, err error) {
	self, err := procfs.Self()
	if err != nil {
		return nil, err
	}
	groups, err := self.Cgroups()
	if err != nil {
		return nil, err
	}
	// The processor's controller belongs to version 2, unless a hierarchy of version 1 has it.
	root, quotaFile := filepath.Join(cgroupRoot, "cpu"), "cpu.cfs_quota_us"
	i := slices.IndexFunc(groups, func(g procfs.Cgroup) bool { return slices.Contains(g.Controllers, "cpu") })
	if i < 0 {
		root, quotaFile = cgroupRoot, "cpu.max"
		i = slices.IndexFunc(groups, func(g procfs.Cgroup) bool { return g.HierarchyID == 0 })
	}
	if i < 0 {
		return nil, errors.New("no control group has the controller cpu")
	}

	home, limited := filepath.Join(root, groups[i].Path), filepath.Join(root, name)
	moveTo := func(group string) (err error) {
		for _, n := range nodes {
			err = errors.Join(err, writeNumber(filepath.Join(group, "cgroup.procs"), n.PID()))
		}
		return err
	}
	if err := os.Mkdir(limited, 0o755); err != nil {
		return nil, err
	}
	lift = func() error { return errors.Join(moveTo(home), os.Remove(limited)) }
	quotaErr := writeNumber(filepath.Join(limited, quotaFile), int(cores*quotaPeriodMicros))
	if err := errors.Join(quotaErr, moveTo(limited)); err != nil {
		return nil, errors.Join(err, lift())
	}
	return lift, nil
}

// writeNumber writes a number to a file of a control group.
func writeNumber(path string, number int) error {
	return os.WriteFile(path, fmt.Append(nil, number), 0o644)
}
