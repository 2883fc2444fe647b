package process

import (
	"context"

	"ordeal/nemesis"
)

// PollClient is like WithClient, but keeps the client for the next call unless f fails. It is meant
// for frequent queries, for which a new connection would cost far more than the query. The first
// call after a restart of the node may fail.
func PollClient[C any](ctx context.Context, a Adapter, n *Node, f func(C) error) (err error) {
	if n.poller == nil || n.Role != nemesis.RoleStore {
		return WithClient(ctx, a, n, f)
	}
	var c Client
	// Taking the client out of the node keeps concurrent calls from sharing it.
	if kept := n.poller.Swap(nil); kept != nil {
		c = *kept
	} else if c, err = a.Dial(ctx, n); err != nil {
		return err
	}
	err = f(c.(C))
	if err != nil || !n.poller.CompareAndSwap(nil, &c) {
		c.Close()
	}
	return err
}

// closePoller closes the client that PollClient has kept, if there is one.
func (m *machine) closePoller() {
	if kept := m.poller.Swap(nil); kept != nil {
		(*kept).Close()
	}
}
