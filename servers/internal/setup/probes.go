package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/workloads"
)

// A mistake in a client shows on every key, through every node and at any time. A probe that has passed
// once therefore proves the client right for its calls, and all of its attempts join the history. The
// client is blamed only for a probe that never passes, while those that have passed before still do.

// wrongResultsMax is the number of keys on which a probe must have a wrong result before the client is
// blamed. A bug that affects half of the keys passes for a mistake once in 64 checks.
const wrongResultsMax = 6

// keyPrefixes spreads the repetitions of a probe over the key space.
var keyPrefixes = []string{"", "z", "0", "m", "t"}

// probe is a short sequence of calls on a new key.
type probe struct {
	// run makes the calls, and leaves its result in callCheck.err.
	run func(*callCheck)
	// isBasic is set if the probe is repeated through each store, and as a control.
	isBasic bool
	// isEssential is set if no later probe can pass unless this one does.
	isEssential bool
	// isUnrecorded is set for calls that the history omits, such as those with empty values, which a
	// correct client may confuse with absent ones.
	isUnrecorded bool
	// hint, if not "", blames the server for a result that is always wrong, and is then a warning.
	hint string
}

// prober performs the probes of a check.
type prober struct {
	*Check
	// next is the index of the store for the next attempt. It advances after a failure.
	next int
	// controls lists the basic probes that have passed.
	controls []probe
}

// attempts holds the results of one probe so far.
type attempts struct {
	probe
	// count is the number of attempts.
	count int
	// ops holds their calls.
	ops []checker.Op
	// wrong is the first wrong result, or nil.
	wrong error
	// hasOtherErrors is set if a call has failed without being refused or timing out.
	hasOtherErrors bool
}

// checkCalls tests the calls of the client without faults.
func (c *Check) checkCalls() error {
	p := &prober{Check: c}
	for _, probe := range c.probes(machines.ValueBytesMax(c.params.Adapter)) {
		if err := p.prove(probe); err != nil {
			return err
		}
	}
	for _, n := range c.stores() {
		err := p.repeatControls([]*servers.Node{n})
		if harness.IsPermanent(err) {
			return err
		}
		if err != nil {
			c.hasOutage = true
			c.warn("a node does not serve calls that another one has served: %v; if followers or witnesses reject "+
				"requests, give the client all nodes, and mark that response with no_effect, Rejected or errRejected", err)
		}
	}
	return nil
}

// prove repeats a probe on other keys and stores until it passes, or until the client must be blamed.
func (p *prober) prove(probe probe) error {
	a := &attempts{probe: probe}
	var first error
	for round := range wrongResultsMax {
		err := p.perform(a, p.stores())
		if err == nil {
			return p.accept(a)
		}
		isWrong := errors.Is(err, errWrongResult)
		if harness.IsPermanent(err) && !isWrong {
			return err
		}
		if first = cmp.Or(first, err); round == 0 {
			if err := p.repeatControls(p.stores()); err != nil {
				return blameServer(err)
			}
		} else if !isWrong || errors.Is(err, errNeverWritten) {
			break
		}
	}
	return p.diagnose(a, first)
}

// accept concludes a probe that has passed at least once. A wrong result among its attempts is the server's,
// and ends the check.
func (p *prober) accept(a *attempts) error {
	if a.isBasic {
		p.controls = append(p.controls, a.probe)
	}
	return p.submitAttempts(a)
}

// submitAttempts adds the attempts to the history, and blames the server for a wrong result.
func (p *prober) submitAttempts(a *attempts) error {
	p.submit(a.ops)
	if a.wrong != nil {
		return fmt.Errorf("%w: %v", errServer, a.wrong)
	}
	return nil
}

// diagnose concludes a probe that has never passed, given its first error. A server that only refuses or
// ignores the calls is left to the runs, provided that it has served others.
func (p *prober) diagnose(a *attempts, err error) error {
	switch {
	case a.wrong != nil && a.hint != "" && !errors.Is(a.wrong, errNeverWritten):
		p.warn("%s", a.hint)
		return p.submitAttempts(a)
	case a.wrong != nil:
		return fmt.Errorf("%w; that happened on each of %d keys, so the client is probably wrong; "+
			"otherwise the server has a bug, which the runs report without this check", a.wrong, a.count)
	case a.hasOtherErrors || len(p.controls) == 0:
		if failed, ok := errors.AsType[*attemptError](err); ok {
			return fmt.Errorf("%w%s", err, failed.store.QuoteErrorDuring(failed.began, failed.ended))
		}
		return err
	case a.isEssential:
		return blameServer(err)
	}
	p.hasOutage = true
	p.addFailingCall("a call is always refused or times out, although others succeed: %v", err)
	return nil
}

// repeatControls repeats the controls through the given stores, up to the first error.
func (p *prober) repeatControls(stores []*servers.Node) error {
	for _, control := range p.controls {
		a := &attempts{probe: control}
		err := p.perform(a, stores)
		// The client may take the response of a follower for a value, or ignore the key.
		if errors.Is(err, errNeverWritten) || errors.Is(err, errIgnoresDeadline) {
			return err
		}
		if err := cmp.Or(p.submitAttempts(a), err); err != nil {
			return err
		}
	}
	return nil
}

// perform repeats a probe through one store after another, until all of its calls return results.
func (p *prober) perform(a *attempts, stores []*servers.Node) error {
	patience := p.patience()
	if a.isEssential && !slices.ContainsFunc(p.history, isAcknowledgedWrite) {
		patience = p.params.StartTimeout / 2 // the cluster may still be forming; prove has two rounds
	}
	return p.retry(patience, func(ctx context.Context) error {
		err := p.attempt(ctx, a, stores[p.next%len(stores)])
		if err != nil && !errors.Is(err, errNeverWritten) { // only the same store can refute that mistake
			p.next++
		}
		return err
	})
}

// isAcknowledgedWrite reports whether op shows that the cluster has formed.
func isAcknowledgedWrite(op checker.Op) bool { return op.Kind.Writes() && op.Outcome == checker.Ok }

// attempt performs a probe once, with a new client of n.
func (p *prober) attempt(ctx context.Context, a *attempts, n *servers.Node) error {
	key := p.newKeyAfter(keyPrefixes[a.count%len(keyPrefixes)])
	a.count++
	began := time.Now()
	err := servers.WithClient(ctx, p.params.Adapter, n, func(client servers.Client) error {
		calls := &callCheck{recorder: p.newRecorder(client, n), ctx: ctx, key: key, warn: p.warn}
		calls.addFailingCall = p.addFailingCall
		a.run(calls)
		if !a.isUnrecorded {
			a.ops = append(a.ops, calls.ops...)
		}
		return calls.err
	})
	if err == nil {
		return nil
	}
	err = fmt.Errorf("client of %s: %w", n.Name, err)
	if errors.Is(err, errWrongResult) {
		a.wrong = cmp.Or(a.wrong, err)
	} else if !errors.Is(err, workloads.ErrNoEffect) && time.Since(began) < p.callTimeout() {
		a.hasOtherErrors = true
	}
	return &attemptError{error: err, store: p.cluster.Machines()[n.ID-1], began: began, ended: time.Now()}
}

// attemptError is the error of one attempt at a probe, with its place and time.
type attemptError struct {
	error
	store        *machines.Machine
	began, ended time.Time
}

func (e *attemptError) Unwrap() error { return e.error }
