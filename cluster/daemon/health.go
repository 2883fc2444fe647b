package daemon

import (
	"cmp"
	"context"
	"errors"

	"ordeal/cluster"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

// checkEventLoop returns an error if the node's event loop does not respond, or only waits for a
// sync. The log may hang although the file of the disk's probe does not.
func (n *node) checkEventLoop(ctx context.Context) error {
	isHung := false
	err := n.inspect(ctx, func(s *store.Store, m *pd.Member) {
		isHung = (s != nil && s.IsDiskHung()) || (m != nil && m.IsDiskHung())
	})
	if err == nil && isHung {
		return errors.New("the disk has not completed a sync of the log for several election timeouts")
	}
	return err
}

// checkReady returns an error unless the node can serve clients. Once the node is ready, it is safe
// to stop another node. A store is ready if its replicas have caught up with their leaders, and a
// PD member if it is a voter. Both also need a reachable PD leader.
func (n *node) checkReady(ctx context.Context) error {
	if n.stopping.Load() {
		return errors.New("shutting down")
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	var cause error
	err := n.inspect(ctx, func(s *store.Store, m *pd.Member) {
		if s == nil {
			cause = checkVoter(m, n.id())
			return
		}
		if s.ClusterID() == 0 {
			cause = errors.New("PD has not admitted the store")
			return
		}
		cause = s.CheckCaughtUp()
	})
	if err := cmp.Or(err, cause); err != nil {
		return err
	}
	return n.checkPDLeader(ctx)
}

// checkPDLeader returns an error unless PD has a reachable leader.
func (n *node) checkPDLeader(ctx context.Context) error {
	got := make(chan error, 1)
	n.instance.World.Go(cluster.ProbeNode, "ready", func(p world.Proc) {
		c := n.client(p, kvclient.Options{CallTimeout: inspectTimeout / 2, OpTimeout: inspectTimeout})
		_, err := c.Stores()
		got <- err
	})
	select {
	case err := <-got:
		return err
	case <-ctx.Done():
		return errors.New("PD has no reachable leader")
	}
}

// withDiskCheck runs check while it probes the disk. It returns the disk's error, or else that of
// check.
func (n *node) withDiskCheck(ctx context.Context, check func(context.Context) error) error {
	write := n.disk.start()
	checkErr := check(ctx)
	return cmp.Or(write.wait(inspectTimeout), checkErr)
}
