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

// doctorCommand is the name of the subcommand doctor.
const doctorCommand = "doctor"

// doctor prints the cluster's problems, most severe first. The result is negative if there are any.
func doctor(inv *invocation, _ []string) error {
	found, v := inv.status.Diagnose(inv.ctx, inv.Topology, inv.probe)
	// Without a view, the diagnosis blames PD. If PD answers at its peer addresses, either an
	// election has just ended, or only its client addresses are wrong.
	hasLeader := v == nil && inv.hasPDLeader()
	if hasLeader {
		found, v = inv.status.Diagnose(inv.ctx, inv.Topology, inv.probe)
	}
	if hasLeader && v == nil {
		found = []string{fmt.Sprintf("PD has a leader, but it does not respond at the members' client addresses (%s), "+
			"so the cluster was not checked. Start each node with the right addresses in -pd-clients.",
			xslices.Join(inv.Topology.PD, ", ", func(at daemon.NodeAddrs) string { return at.Clients }))}
	}

	notes := inv.settingNotes(v)
	printPlain := func() {
		for _, problem := range found {
			fmt.Fprintln(inv.Out, "-", problem)
		}
		if len(found) == 0 {
			fmt.Fprintf(inv.Out, "healthy: %d regions on %d stores, in cluster %d, at %s\n",
				len(v.Regions), len(v.Stores), inv.kv.ClusterID(), formatVersion(v.Versions))
		}
		for _, note := range notes {
			fmt.Fprintln(inv.Out, "note:", note)
		}
	}
	result := map[string][]string{"wrong": found}
	if len(notes) > 0 {
		result["notes"] = notes
	}
	if err := inv.print(result, printPlain); err != nil {
		return err
	}
	if len(found) > 0 {
		return &NegativeError{}
	}
	return nil
}

// leaderProbeTimeout bounds the search for PD's leader by hasPDLeader.
const leaderProbeTimeout = time.Second

// hasPDLeader reports whether PD serves requests at the members' peer addresses.
func (inv *invocation) hasPDLeader() bool {
	c := inv.client(kvclient.Options{CallTimeout: leaderProbeTimeout / 2, OpTimeout: leaderProbeTimeout})
	_, err := c.Stores()
	return err == nil
}

const (
	// probesMax is the number of regions that are probed concurrently.
	probesMax = 64
	// probesPerSecondMax bounds the rate of probes, each of which wakes its region or keeps it
	// awake.
	probesPerSecondMax = 500
)

// probe reads from each region and returns the errors by region ID. A proc stops at its first
// error, which has used up the whole timeout. Regions that no proc reached are mapped to
// daemon.ErrNotProbed.
func (inv *invocation) probe(regions []daemon.RegionView) map[uint64]error {
	txn, _ := inv.isTransactional() // if PD is unreachable, the reads below report it
	errs := slices.Repeat([]error{daemon.ErrNotProbed}, len(regions))
	// next is the index of the next region. Only the proc that takes an index writes its error.
	var next atomic.Int64
	pace := time.NewTicker(time.Second / probesPerSecondMax)
	defer pace.Stop()
	options := kvclient.Options{
		CallTimeout: min(callTimeout, inv.Timeout),
		OpTimeout:   inv.Timeout,
		Routes:      kvclient.NewRoutes(),
	}
	var probes sync.WaitGroup
	for range min(probesMax, len(regions)) {
		probes.Add(1)
		inv.world.Go(cluster.FirstClient, "probe", func(p world.Proc) {
			defer probes.Done()
			c := kvclient.New(p, inv.Topology.PDs(), options)
			for {
				i := int(next.Add(1)) - 1
				if i >= len(regions) {
					return
				}
				<-pace.C
				errs[i] = c.Probe(regions[i].Start, txn)
				if errs[i] != nil {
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
