package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// hashicorp is three nodes of hashicorp/raft in this process. The library has one group a node, so there is one region.
type hashicorp struct {
	nodes  []*hashicorpNode
	leader *hashicorpNode
}

type hashicorpNode struct {
	*raft.Raft
	data  *memoryMap
	log   *wal.WAL
	trans *raft.NetworkTransport
}

// appendMax is how many entries hashicorp/raft sends and applies at once. Its default, 64, is slower here.
const appendMax = 1024

func (h *hashicorp) Start(dir string, sc scenario) error {
	if sc.Regions != 1 {
		return fmt.Errorf("hashicorp/raft has one group, not %d", sc.Regions)
	}
	var all raft.Configuration
	for i := range stores {
		n, err := bootHashicorp(filepath.Join(dir, fmt.Sprint(i)), raft.ServerID(fmt.Sprint(i)))
		if err != nil {
			return err
		}
		h.nodes = append(h.nodes, n)
		all.Servers = append(all.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i)), Address: n.trans.LocalAddr()})
	}
	if err := h.nodes[0].BootstrapCluster(all).Error(); err != nil {
		return err
	}
	return patient(func() error {
		for _, n := range h.nodes {
			if n.State() == raft.Leader {
				h.leader = n
				return nil
			}
		}
		return errors.New("nobody leads")
	})
}

func bootHashicorp(dir string, id raft.ServerID) (*hashicorpNode, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	n := &hashicorpNode{data: &memoryMap{values: map[string][]byte{}}}
	var err error
	if n.log, err = wal.Open(dir); err != nil {
		return nil, err
	}
	if n.trans, err = raft.NewTCPTransport("127.0.0.1:0", nil, stores, opTimeout, io.Discard); err != nil {
		return nil, err
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger = id, hclog.NewNullLogger()
	cfg.HeartbeatTimeout, cfg.ElectionTimeout = electionTicks*tick, electionTicks*tick
	cfg.MaxAppendEntries, cfg.BatchApplyCh = appendMax, true
	n.Raft, err = raft.NewRaft(cfg, n.data, n.log, n.log, raft.NewDiscardSnapshotStore(), n.trans)
	return n, err
}

func (h *hashicorp) Go(n int, f func(int, conn)) (wait func()) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f(i, h) })
	}
	return wg.Wait
}

// Put applies an entry: the key, and the value behind it.
func (h *hashicorp) Put(_ int, key, value []byte) error {
	return h.leader.Apply(append(append(make([]byte, 0, len(key)+len(value)), key...), value...), opTimeout).Error()
}

// Get reads once a majority has confirmed the leader.
func (h *hashicorp) Get(_ int, key []byte) ([]byte, error) {
	if err := h.leader.VerifyLeader().Error(); err != nil {
		return nil, err
	}
	return h.leader.data.get(key), nil
}

// LedBy is for scenarios with several groups.
func (*hashicorp) LedBy(int) ([]int, error) { return nil, errOneGroup }

// Stop is no part of the scenarios that this side has.
func (*hashicorp) Stop(int) error { return errOneGroup }

// Restart is no part of the scenarios that this side has.
func (*hashicorp) Restart() error { return errOneGroup }

var errOneGroup = errors.New("hashicorp/raft is compared in scenarios with one region only")

func (h *hashicorp) Close() error {
	var errs []error
	for _, n := range h.nodes {
		errs = append(errs, n.Shutdown().Error(), n.trans.Close(), n.log.Close())
	}
	return errors.Join(errs...)
}

// memoryMap is a state machine in memory.
type memoryMap struct {
	mu     sync.RWMutex
	values map[string][]byte
}

func (m *memoryMap) get(key []byte) []byte {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.values[string(key)]
}

// Apply implements raft.FSM.
func (m *memoryMap) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (m *memoryMap) ApplyBatch(all []*raft.Log) []any {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range all {
		if l.Type == raft.LogCommand {
			m.values[string(l.Data[:keyBytes])] = l.Data[keyBytes:]
		}
	}
	return make([]any, len(all))
}

// Snapshot is not needed in so short a run.
func (*memoryMap) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("no snapshots") }

// Restore is not needed either.
func (*memoryMap) Restore(r io.ReadCloser) error { return r.Close() }
