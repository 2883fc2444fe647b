package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/nats-io/nats.go"

	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
)

// storageShares is the number of equal shares into which a server's storage limit is divided. A
// generated stream that exceeds one share is deleted, which leaves half of the storage to the workloads.
const storageShares = 2 * streamsMax

// Restore implements servers.Generator. It deletes the streams about which nothing is guaranteed,
// waits for the others to recover, audits them, and prepares them for the comparison of views.
func (g *generator) Restore(ctx context.Context, n *servers.Node) error {
	return g.withClient(ctx, n, func(ctx context.Context, c *client) error {
		if err := g.retireLarge(ctx); err != nil {
			return err
		}
		if err := g.deleteUnchecked(ctx, c); err != nil {
			return err
		}
		for _, store := range g.stores {
			err := g.withClient(ctx, store, func(ctx context.Context, c *client) error {
				return g.checkRecovered(ctx, c, store)
			})
			if err != nil {
				return fmt.Errorf("%s: %w", store.Name, err)
			}
		}
		// No operation is in progress, so the records need no lock.
		for _, s := range g.streams {
			if err := g.settle(ctx, c, n, s); err != nil {
				return err
			}
		}
		return g.deleteUnchecked(ctx, c)
	})
}

// retireLarge retires the streams that take too much of any server's storage.
func (g *generator) retireLarge(ctx context.Context) error {
	if g.storeBytes == 0 {
		return nil
	}
	for _, n := range g.stores {
		err := g.withClient(ctx, n, func(ctx context.Context, c *client) error {
			own, err := ownStreams(ctx, c)
			for _, s := range g.streams {
				s.retired = s.retired || own[s.name].State.Bytes > uint64(g.storeBytes/storageShares)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteUnchecked deletes and forgets the streams that are not known to exist and to be intact.
func (g *generator) deleteUnchecked(ctx context.Context, c *client) (failure error) {
	g.streams = slices.DeleteFunc(g.streams, func(s *streamRecord) bool {
		if s.created && g.isIntact(s) {
			return false
		}
		s.retired = true
		ctx, cancel := context.WithTimeout(ctx, metaTimeout)
		defer cancel()
		err := c.callJSON(ctx, "STREAM.DELETE."+s.name, nil, nil)
		if err != nil && !hasCode(err, nats.JSErrCodeStreamNotFound) {
			failure = fmt.Errorf("delete %s: %w", s.name, err)
			return false
		}
		return true
	})
	return failure
}

// checkRecovered returns nil if the server n is current in all of its Raft groups.
func (g *generator) checkRecovered(ctx context.Context, c *client, n *servers.Node) error {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	if err := c.Ready(ctx, n); err != nil {
		// The error is not wrapped, so that it does not count as a failure of a generated stream. It
		// concerns the stream of the workload, whose own checks report it.
		return errors.New(err.Error())
	}
	problems, err := c.health(ctx)
	if err != nil {
		return err
	}
	for _, s := range g.streams {
		if err := problems[s.name]; err != nil {
			return err
		}
	}
	return nil
}

// settle audits a stream, and removes the messages on which correct replicas may differ. It then
// writes to each subject, so that replicas also differ if only their rules for storing do.
func (g *generator) settle(ctx context.Context, c *client, n *servers.Node, s *streamRecord) error {
	infoCtx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	state, err := c.info(infoCtx, "STREAM.INFO."+s.name, nil)
	if err != nil && ctx.Err() == nil && !errors.Is(err, harness.ErrVanished) {
		return fmt.Errorf("%w: %s does not serve: %w", harness.ErrCatchingUp, s.name, err)
	} else if err != nil {
		return err
	}
	noteGroups(n, s.name, state.Cluster.RaftGroup)
	if err := g.audit(ctx, c, s, state.State.LastSeq); err != nil {
		return err
	}
	if err := g.updateConsumers(ctx, c, n, s); err != nil {
		return err
	}
	if s.raced {
		s.lossy = true
		err := c.callJSON(ctx, "STREAM.PURGE."+s.name, nil, nil)
		if _, refused := errors.AsType[*nats.APIError](err); refused {
			s.retired = true
			return nil
		} else if err != nil {
			return err
		}
	}
	if s.had["mirror"] {
		return nil
	}
	var messages []*nats.Msg
	for i, leaf := range leaves {
		messages = append(messages, g.plainMessage(s, leaf, 1<<i))
	}
	if err := g.send(ctx, c, s, messages); !isRejection(err) {
		return err
	}
	return nil
}

// updateConsumers updates each consumer of a stream once more. A restart or an election rebuilds the
// state that an update has changed in place, so the faults erase most traces of earlier updates.
func (g *generator) updateConsumers(ctx context.Context, c *client, n *servers.Node, s *streamRecord) error {
	for _, consumer := range slices.Clone(s.consumers) {
		if consumer.settled {
			continue
		}
		consumer.settled = true
		turn := servers.Turn{Rand: rand.New(rand.NewPCG(uint64(g.swarm), uint64(g.nextNumber())))}
		d := &draw{generator: g, Turn: turn, stream: s, consumer: consumer}
		update := renewConsumer(d)
		err := update.do(ctx, c)
		n.Note(fmt.Sprintf("operation ConsumerUpdate(%s), after the faults: %v", update.parameters, cmp.Or[any](err, "ok")))
		if err != nil && !isRejection(err) {
			return err
		}
		wait.Sleep(ctx, pollInterval) // lets the followers apply it
	}
	return nil
}
