package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/internal/xslices"
	"ordeal/servers"
)

// leftovers describes the effects of generated calls that may have to be undone.
type leftovers struct {
	// alarms is set if an alarm may be active.
	alarms bool
	// phantoms is set if a phantom may be a member.
	phantoms bool
	// downgrade is set if a downgrade may be enabled.
	downgrade bool
}

// pendingLeftovers returns g.leftovers.
func (g *generator) pendingLeftovers() leftovers {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.leftovers
}

// Restore implements servers.Generator.
func (g *generator) Restore(ctx context.Context, n *servers.Node) error {
	g.Close() // faults may have broken the idle connections
	left := g.pendingLeftovers()
	err := g.clients.With(ctx, n, func(c *client) error { return c.admin().undo(ctx, left) })
	if err != nil && !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, errNoDowngrade) {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leftovers = leftovers{}
	return nil
}

// errNoDowngrade rejects the cancellation of a downgrade that is not enabled.
const errNoDowngrade = rejection("no inflight downgrade job")

// undo removes the leftovers. It stops at the first error.
func (c admin) undo(ctx context.Context, left leftovers) error {
	if left.alarms {
		if err := c.clearAlarms(ctx); err != nil {
			return err
		}
	}
	if left.phantoms {
		if err := c.removePhantoms(ctx); err != nil {
			return err
		}
	}
	if !left.downgrade {
		return nil
	}
	_, err := c.maintenance().Downgrade(ctx, &pb.DowngradeRequest{Action: pb.DowngradeRequest_CANCEL})
	return err
}

// removePhantoms removes the members that generated calls have added.
func (c admin) removePhantoms(ctx context.Context) error {
	members, err := c.members(ctx, true /* linearizable */)
	if err != nil {
		return err
	}
	for _, m := range xslices.Filter(members, isPhantom) {
		if _, err := c.cluster().MemberRemove(ctx, &pb.MemberRemoveRequest{ID: m.ID}); err != nil {
			return err
		}
	}
	return nil
}
