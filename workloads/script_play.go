package workloads

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/workloads/internal/groups"
	"ordeal/workloads/internal/padding"
	"ordeal/workloads/internal/timeline"
)

// idlePollInterval is the interval at which an idle client of a script checks Ctx.Stop.
const idlePollInterval = 250 * time.Millisecond

// player is a client that follows a script.
type player struct {
	*Ctx
	// batches performs the calls of the batch workload.
	batches *batchClient
	// feeds performs the calls of the watch workload.
	feeds *feedClient
	// taken holds the messages that queues have delivered to the client, oldest first.
	taken []delivery
}

// Play makes the client's calls of the current phase in the transcript's script, until Stop returns
// true. until returns the time that is left before a call with the given Line.At is due, or a part of
// it. Play calls done after the last call, and may then keep watches open and send probes until the
// client is stopped.
func Play(c *Ctx, until func(at time.Duration) time.Duration, done func()) {
	t := c.Transcript
	if c.Keys.feed == nil {
		c.Keys.feed = &feedRun{keys: feedKeysMax}
	}
	p := &player{
		Ctx:     c,
		batches: &batchClient{hotSet: hotSet{Ctx: c}},
		feeds:   &feedClient{Ctx: c, feedRun: c.Keys.feed},
	}
	for _, l := range t.script.linesOf(t.workload, c.ID, t.Phase) {
		if l.Phase == MainPhase && !p.sleep(func() time.Duration { return until(l.At) }) {
			break
		}
		p.perform(l)
	}
	done()
	if len(p.feeds.watches) > 0 || c.Prober != nil {
		p.sleep(func() time.Duration { return idlePollInterval })
	}
	if len(p.feeds.watches) > 0 {
		p.feeds.catchUp(0 /* from */)
	}
}

// sleep waits until no time is left. It returns false as soon as the client is stopped.
func (p *player) sleep(timeLeft func() time.Duration) bool {
	for !p.Stop() {
		p.sendProbes()
		left := timeLeft()
		if left <= 0 {
			return true
		}
		p.Proc.Sleep(min(left, idlePollInterval))
	}
	return false
}

// perform makes the call of a line, with the revisions of this run.
func (p *player) perform(l Line) {
	revisions := p.Transcript.timelineOf(l.Call)
	call := l.withRevisions(func(revision int64) int64 {
		translated := revisions.Translate(revision, l.Latest)
		if l.Kind == callPoll {
			return translated
		}
		return max(1, translated) // 0 would select the current revision
	})
	p.timeout = l.Timeout
	p.route(l.Route)
	defer p.route(Route{})
	if proc, ok := p.Proc.(rewindable); ok && l.Random != nil {
		_ = proc.RandSource().UnmarshalBinary(l.Random) // Validate has checked it
	}
	index := len(p.Transcript.calls)
	performers[l.Kind](p, call)
	if l.Produced == 0 {
		return
	}
	if actual := p.Transcript.calls[index].line.Produced; actual != 0 {
		revisions.Anchor(l.Produced, actual)
	}
}

// performers has the function that makes each kind of call.
var performers = map[CallKind]func(*player, Call){
	callGet:              func(p *player, c Call) { p.get(c.Key) },
	callPut:              func(p *player, c Call) { p.put(c.Key, padding.Expand(c.Value)) },
	callDelete:           func(p *player, c Call) { p.delete(c.Key) },
	callSwap:             func(p *player, c Call) { p.cas(c.Key, c.expected(), padding.Expand(c.Value)) },
	callCompareAndDelete: func(p *player, c Call) { p.compareAndDelete(c.Key, c.expected().value) },
	callScan:             func(p *player, c Call) { p.scan(c.Key, c.End, c.Count, c.Reverse) },
	callDeleteRange:      func(p *player, c Call) { p.deleteKeys(c.Keys, c.End) },
	callPutGroup:         func(p *player, c Call) { p.batches.putGroup(c.group(), padding.Expand(c.Value)) },
	callGetGroup:         func(p *player, c Call) { p.batches.getGroup(c.group()) },
	callScanGroup:        func(p *player, c Call) { p.batches.scanGroup(c.group(), c.Count, c.Reverse) },
	callDeleteGroup:      func(p *player, c Call) { p.batches.deleteGroup(c.group()) },
	callUpdate:           func(p *player, c Call) { p.update(c.Key, c.Value) },
	callTransact:         func(p *player, c Call) { p.transact(c.Keys, c.Count, c.Value) },
	callPipeline:         func(p *player, c Call) { p.sendCommands(c.Kind, c.Commands) },
	callConcurrently:     func(p *player, c Call) { p.sendCommands(c.Kind, c.Commands) },
	callExecute:          (*player).executeRequest,
	callLock:             func(p *player, c Call) { p.holdLock(c.Key, c.For, c.Abandon) },
	callLead:             func(p *player, c Call) { p.lead(c.Key, c.For, false /* isFinal */) },
	callEnqueue:          func(p *player, c Call) { p.enqueue(c.Key, padding.Expand(c.Value)) },
	callTake:             (*player).takeMessage,
	callAcknowledge:      (*player).finishMessage,
	callRelease:          (*player).finishMessage,
	callDisconnect:       (*player).dropMessages,
	callSend:             (*player).useStream,
	callPoll:             (*player).useStream,
	callCommit:           (*player).commitWrites,
	callCompact:          func(p *player, c Call) { p.feeds.compact(c.Revision) },
	callStartWatch:       (*player).startWatch,
	callCancelWatch:      func(p *player, c Call) { p.feeds.cancel(p.watchIn(c.Slot)) },
	callCloseWatches:     (*player).useWatchStream,
	callRequestProgress:  (*player).useWatchStream,
	callReceive:          (*player).useWatchStream,
}

func (c Call) group() groups.Group { return groups.Group{Prefix: c.Key} }

func (c Call) expected() keyState {
	if c.Expect == nil {
		return absent
	}
	return present(padding.Expand(*c.Expect))
}

// executeRequest performs a request of the revisions workload. It records no deletes of keys that
// the script never writes.
func (p *player) executeRequest(c Call) {
	keys := slices.DeleteFunc(slices.Clone(c.Keys), func(key string) bool { return !p.Transcript.script.puts(key) })
	request := c.Request.withSteps(func(s *RequestStep) { s.Value = padding.Expand(s.Value) })
	_, _ = p.execute(*request, keys) // the history has the outcome
}

// puts reports whether a request of the revisions workload may write key.
func (s *Script) puts(key string) bool {
	isPut := func(step RequestStep) bool { return step.Kind == checker.Put && step.Key == key }
	for i := range s.Lines {
		r := s.Lines[i].Request
		if r != nil && (slices.ContainsFunc(r.Then, isPut) || slices.ContainsFunc(r.Else, isPut)) {
			return true
		}
	}
	return false
}

func (p *player) takeMessage(c Call) {
	if m, _ := p.take(c.Key); m.Found {
		p.taken = append(p.taken, delivery{Message: m, queue: c.Key})
	}
}

// finishMessage acknowledges or releases the recorded message or, if the queue has delivered others
// this time, the latest of those. Without a message, there is no call.
func (p *player) finishMessage(c Call) {
	chosen := -1
	for i, d := range p.taken {
		hasRecorded := chosen >= 0 && p.taken[chosen].Value == c.Value
		if d.queue == c.Key && (d.Value == c.Value || !hasRecorded) {
			chosen = i
		}
	}
	if chosen < 0 {
		return
	}
	m := p.taken[chosen].Message
	if c.Kind == callRelease {
		p.release(c.Key, m)
	} else if !p.acknowledge(c.Key, m) {
		return // the script may try again
	}
	p.taken = slices.Delete(p.taken, chosen, chosen+1)
}

// dropMessages disconnects, which may invalidate the receipts of messages.
func (p *player) dropMessages(Call) {
	p.dropConnection()
	p.taken = nil
}

// useStream sends a record or polls, through the interface of the client's workload.
func (p *player) useStream(c Call) {
	if p.Transcript.workload == watchWorkload {
		newWatchClient(p.Ctx).perform(c)
	} else {
		newStreamClient(p.Ctx).perform(c)
	}
}

func (s *streamClient[A]) perform(c Call) {
	if c.Kind == callSend {
		s.produceValue(c.Key, padding.Expand(c.Value))
		return
	}
	s.after = c.Revision
	s.consume(c.Key, c.Count)
}

func (p *player) commitWrites(c Call) {
	writes := slices.Clone(c.Writes)
	for i := range writes {
		writes[i].Value = padding.Expand(writes[i].Value)
	}
	p.feeds.commit(writes)
}

func (p *player) watchIn(slot int) *feedWatch {
	for len(p.feeds.watches) <= slot {
		p.feeds.watches = append(p.feeds.watches, &feedWatch{})
	}
	return p.feeds.watches[slot]
}

func (p *player) startWatch(c Call) {
	w := p.watchIn(c.Slot)
	p.feeds.cancel(w)
	*w = feedWatch{Watch: *c.Watch, next: c.Watch.From}
	p.feeds.start(w)
}

// useWatchStream makes a call that concerns all open watches, if there are any.
func (p *player) useWatchStream(c Call) {
	isOpen := func(w *feedWatch) bool { return w.ID != 0 }
	switch {
	case !slices.ContainsFunc(p.feeds.watches, isOpen):
	case c.Kind == callCloseWatches:
		p.feeds.disconnect()
	case c.Kind == callRequestProgress:
		p.feeds.requestProgress()
	default:
		p.feeds.receiveFor(c.For, c.Count)
	}
}

// scope names the sequence to which the revisions of a call belong: a stream, or "" for the store.
func (c Call) scope() string {
	if c.Kind == callSend || c.Kind == callPoll {
		return c.Key
	}
	return ""
}

func (t *Transcript) timelineOf(c Call) *timeline.Timeline {
	if t.timelines[c.scope()] == nil {
		t.timelines[c.scope()] = &timeline.Timeline{}
	}
	return t.timelines[c.scope()]
}

// withRevisions returns a copy of c in which change has replaced each revision other than 0.
func (c Call) withRevisions(change func(int64) int64) Call {
	update := func(revision *int64) {
		if *revision != 0 {
			*revision = change(*revision)
		}
	}
	update(&c.Revision)
	if c.Watch != nil {
		c.Watch = new(*c.Watch)
		update(&c.Watch.From)
	}
	if c.Request != nil {
		c.Request = c.Request.withSteps(func(s *RequestStep) { update(&s.Revision) })
		for i := range c.Request.If {
			update(&c.Request.If[i].Modified)
		}
	}
	return c
}

// withSteps returns a deep copy of r in which change has been applied to each step.
func (r Request) withSteps(change func(*RequestStep)) *Request {
	r.If = slices.Clone(r.If)
	r.Then = slices.Clone(r.Then)
	r.Else = slices.Clone(r.Else)
	for _, branch := range [][]RequestStep{r.Then, r.Else} {
		for i := range branch {
			change(&branch[i])
		}
	}
	return &r
}

// Sources returns, for each line, the indexes of the earlier lines that have created the revisions,
// leases and values to which it refers.
func (s *Script) Sources() [][]int {
	creators := map[reference]int{}
	sources := make([][]int, len(s.Lines))
	for i, l := range s.Lines {
		created, used := l.references()
		for _, r := range used {
			if creator, ok := creators[r]; ok {
				sources[i] = append(sources[i], creator)
			}
		}
		for _, r := range created {
			if _, ok := creators[r]; !ok {
				creators[r] = i
			}
		}
	}
	return sources
}

// reference identifies a revision, a lease or a value.
type reference struct {
	scope    string
	revision int64
	lease    int64
	value    string
}

// references returns what a line may have created, and what it refers to.
func (l Line) references() (created, used []reference) {
	if l.Produced != 0 {
		created = append(created, reference{scope: l.scope(), revision: l.Produced})
	}
	l.withRevisions(func(revision int64) int64 {
		used = append(used, reference{scope: l.scope(), revision: revision})
		return revision
	})
	if l.Value != "" {
		created = append(created, reference{value: l.Value})
	}
	if l.Expect != nil {
		used = append(used, reference{value: *l.Expect})
	}
	if l.Request == nil {
		return created, used
	}
	for _, s := range slices.Concat(l.Request.Then, l.Request.Else) {
		if s.Kind == Grant {
			created = append(created, reference{lease: s.Lease})
		} else if s.Lease != 0 {
			used = append(used, reference{lease: s.Lease})
		}
	}
	return created, used
}
