package process

import (
	"context"
	"fmt"
	"sync/atomic"

	"ordeal/harness"
)

// Admitter is implemented by Members whose new member needs further requests once it runs, such as
// its promotion to a voter. Ordeal completes each replacement of such a system in the background,
// and regards the node as not serving until then.
type Admitter interface {
	// Admit makes the running node n a full member. It is retried after an error, and must be
	// idempotent.
	Admit(ctx context.Context, n *Node) error
}

// membership is the changing position of a node in its cluster.
type membership struct {
	// removals counts the node's completed removals.
	removals atomic.Int64
	// leads is set if the latest poll has found the node to be the leader.
	leads atomic.Bool
	// leaving is set after a removal by an Admitter whose outcome is unknown. No probe shows
	// whether the node is still a member, because its client may be served by other nodes.
	leaving atomic.Bool
	// joining is set from the start of a new member until Admitter.Admit has succeeded.
	joining atomic.Bool
	// absent is set while the node is a spare; see resize.go.
	absent atomic.Bool
}

// Removals returns how often the node has been removed from the cluster. An adapter can derive a
// new member ID from it, since it grows between Members.Remove and Members.Add.
func (n *Node) Removals() int {
	if n.member == nil {
		return 0
	}
	return int(n.member.removals.Load())
}

// Leader returns the leader according to the latest poll of the LeaderReporter, or nil.
func (n *Node) Leader() *Node {
	for _, other := range n.All {
		if other.member != nil && other.member.leads.Load() {
			return other
		}
	}
	return nil
}

// checkMember returns an error that wraps harness.ErrCatchingUp if the node's replacement awaits
// completeReplacements.
func (n *Node) checkMember() error {
	if n.member != nil && (n.member.leaving.Load() || n.member.joining.Load()) {
		return fmt.Errorf("%w, because the requests that replace %s have failed so far (see its log)",
			harness.ErrCatchingUp, n.Name)
	}
	return nil
}

// completeReplacements retries the unfinished steps of an Admitter's replacements in the
// background, until the end of the run. Other faults therefore overlap with them.
func (s *System) completeReplacements() {
	admitter, ok := As[Admitter](s.cfg.Adapter)
	if !ok {
		return
	}
	for _, m := range s.allStores() {
		s.data.repeat(func(ctx context.Context) string {
			if !Sleep(ctx, repairInterval) {
				return ""
			}
			if err := s.continueReplacement(admitter, m); err != nil {
				m.log.note("replacement: " + err.Error())
			}
			return ""
		})
	}
}

// continueReplacement attempts the next step of the node's replacement, if one is unfinished.
func (s *System) continueReplacement(admitter Admitter, m *machine) error {
	m.repairMu.Lock()
	defer m.repairMu.Unlock()
	switch {
	case m.lost.Load() || m.checkMember() == nil:
		return nil // the operator replaces a lost node
	case s.resizer.isRemoving(m):
		return nil // the node must not join again
	case m.member.leaving.Load():
		return s.replace(m)
	case !m.isUp():
		return fmt.Errorf("the new member %s is not running", m.Name)
	}
	err := withTimeout(memberChangeTimeout, func(ctx context.Context) error { return admitter.Admit(ctx, m.Node) })
	if err == nil {
		m.member.joining.Store(false)
		m.log.noteAction("replacement: admitted as a full member")
	}
	return err
}
