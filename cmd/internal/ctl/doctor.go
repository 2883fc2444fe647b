package ctl

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

func operators(s *session, _ []string) error {
	v, err := s.status.View(s.ctx, s.Topology.PD, "")
	if err != nil {
		return err
	}
	return s.print(map[string][]daemon.OperatorView{"running": v.Operators, "ended": v.Ended}, func() {
		if len(v.Operators) == 0 {
			fmt.Fprintln(s.Out, "no running operators")
		}
		for _, o := range v.Operators {
			fmt.Fprintln(s.Out, "running:", o)
		}
		for _, o := range v.Ended {
			fmt.Fprintln(s.Out, "ended:  ", o)
		}
	})
}

// doctorCommand is the name of the subcommand doctor.
const doctorCommand = "doctor"

// doctor prints the cluster's problems, most severe first.
func doctor(s *session, _ []string) error {
	found, v := s.status.Diagnose(s.ctx, s.Topology, s.probe)
	if v == nil && s.hasPDLeader() {
		found = []string{fmt.Sprintf("PD has a leader, but it does not respond at the members' client addresses (%s), "+
			"so the cluster was not checked. Start each node with the right addresses in -pd-clients.",
			xslices.Join(s.Topology.PD, ", ", func(at daemon.NodeAddrs) string { return at.Clients }))}
	}
	if err := s.print(map[string][]string{"wrong": found}, func() {
		for _, one := range found {
			fmt.Fprintln(s.Out, "-", one)
		}
		if len(found) == 0 {
			fmt.Fprintf(s.Out, "healthy: %d regions on %d stores, in cluster %d, at %s\n",
				len(v.Regions), len(v.Stores), s.c.ClusterID(), formatVersion(v.Versions))
		}
	}); err != nil {
		return err
	}
	if len(found) > 0 {
		return ErrNegative
	}
	return nil
}

// leaderProbeTimeout bounds the search for PD's leader by hasPDLeader.
const leaderProbeTimeout = time.Second

// hasPDLeader reports whether PD serves requests at the members' peer addresses.
func (s *session) hasPDLeader() bool {
	_, err := s.client(kvclient.Options{CallTimeout: leaderProbeTimeout / 2, OpTimeout: leaderProbeTimeout}).Stores()
	return err == nil
}

// probesMax is the number of regions that are probed concurrently.
const probesMax = 64

// probe reads from each region and returns the errors by region ID. A proc stops at its first
// error, which has used up the whole timeout. Regions that no proc reached are mapped to
// daemon.ErrNotProbed.
func (s *session) probe(regions []daemon.RegionView) map[uint64]error {
	txn, _ := s.isTransactional() // if PD is unreachable, the reads below report it
	errs, next := slices.Repeat([]error{daemon.ErrNotProbed}, len(regions)), atomic.Int64{}
	var probes sync.WaitGroup
	for range min(probesMax, len(regions)) {
		probes.Add(1)
		s.w.Go(cluster.FirstClient, "probe", func(p world.Proc) {
			defer probes.Done()
			c := kvclient.New(p, s.Topology.PDs(), kvclient.Options{CallTimeout: min(callTimeout, s.Timeout), OpTimeout: s.Timeout})
			for i := next.Add(1) - 1; i < int64(len(regions)); i = next.Add(1) - 1 {
				if errs[i] = c.Probe(regions[i].Start, txn); errs[i] != nil {
					return
				}
			}
		})
	}
	probes.Wait()
	unread := map[uint64]error{}
	for i, err := range errs {
		if err != nil {
			unread[regions[i].ID] = err
		}
	}
	return unread
}
