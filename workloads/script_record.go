package workloads

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"

	"ordeal/checker"
	"ordeal/workloads/internal/timeline"
	"ordeal/world"
)

// A Transcript records the calls of all clients of one workload. They must take turns, as procs do.
type Transcript struct {
	// Phase is the phase of the calls that begin from now on.
	Phase    Phase
	workload string
	// script is the script that the run follows, or nil.
	script *Script
	// calls is in the order of invocation.
	calls []*recordedCall
	// timelines holds a timeline for each result of Call.scope. It is used only for lookups.
	timelines map[string]*timeline.Timeline
}

// recordedCall is a call in a Transcript. Its texts are formatted only if the run fails.
type recordedCall struct {
	// line lacks its time and most of its result.
	line Line
	// sent is the time of the invocation.
	sent world.Time
	// random is the state for Line.Random, or zero.
	random rand.PCG
	rec    *checker.Recorder
	// firstOp is the index in rec of the call's first operation.
	firstOp int
	// response, if not nil, describes a response that the operations do not show in full.
	response func() string
}

// rewindable is implemented by a world.Proc whose random numbers can be repeated.
type rewindable interface {
	// RandSource returns the generator behind Proc.Rand.
	RandSource() *rand.PCG
}

// NewTranscript returns an empty transcript. script is nil if the clients generate their calls.
func NewTranscript(workload string, script *Script) *Transcript {
	return &Transcript{workload: workload, script: script, timelines: map[string]*timeline.Timeline{}}
}

// beginCall records the start of a call. It returns nil within another call, which repeats its
// parts itself.
func (c *Ctx) beginCall(call Call) *recordedCall {
	t := c.Transcript
	if t == nil || c.current != nil {
		return nil
	}
	c.current = &recordedCall{
		line: Line{
			Workload: t.workload,
			Client:   c.ID,
			Phase:    t.Phase,
			Timeout:  c.timeout,
			Route:    c.currentRoute,
			Call:     call,
			Latest:   t.timelineOf(call).Latest,
			Result:   CallResult{Open: true, Node: world.NodeID(c.boundNode())},
		},
		sent:    c.Proc.Now(),
		rec:     c.Rec,
		firstOp: c.Rec.Len(),
	}
	if c.isProbing {
		c.current.line.Phase = FinalPhase
	}
	if p, ok := c.Proc.(rewindable); ok {
		c.current.random = *p.RandSource()
	}
	t.calls = append(t.calls, c.current)
	return c.current
}

func (c *Ctx) endCall(r *recordedCall) {
	if r == nil {
		return
	}
	c.current = nil
	r.line.Result.Open = false
	if client, ok := c.Client.(interface{ Receiver() uint64 }); ok {
		r.line.Result.Node = world.NodeID(client.Receiver())
	}
	r.line.Result.Took = c.Proc.Now().Sub(r.sent)
	r.line.Result.Ops = c.Rec.Len() - r.firstOp
	revisions := c.Transcript.timelineOf(r.line.Call)
	for _, op := range r.ops() {
		revision := revisionOf(op)
		revisions.Latest = max(revisions.Latest, revision)
		if mayHaveChanged(op) && op.Kind != checker.Compact {
			r.line.Produced = max(r.line.Produced, revision)
		}
	}
}

func (c *Ctx) describeResponse(describe func() string) {
	if c.current != nil {
		c.current.response = describe
	}
}

func (r *recordedCall) ops() []*checker.Op {
	ops := r.rec.Since(r.firstOp)
	if r.line.Result.Open {
		return ops
	}
	return ops[:r.line.Result.Ops]
}

// has reports whether op is a copy of one of the call's operations, or of a part of one.
func (r *recordedCall) has(op checker.Op) bool {
	sameTimes := func(own *checker.Op) bool {
		return own.Invoke == op.Invoke && (own.Return == op.Return || op.Outcome == checker.Unknown)
	}
	return r.line.Client == op.Client && slices.ContainsFunc(r.ops(), sameTimes)
}

// revisionOf returns the highest revision or offset in the response to an operation, or 0.
func revisionOf(op *checker.Op) (revision int64) {
	switch {
	case op.Kind == checker.Send:
		revision, _ = strconv.ParseInt(op.Read, 10, 64) // 0 without a response
	case op.Kind == checker.Poll && len(op.Pairs) > 0:
		revision, _ = strconv.ParseInt(op.Pairs[len(op.Pairs)-1].Key, 10, 64)
	case op.Kind == checker.Commit && len(op.Feed.Events) > 0:
		revision = op.Feed.Events[0].Revision
	case op.Kind != checker.Poll && op.Kind != checker.Commit:
		revision = op.Revision
	}
	return revision
}

// mayHaveChanged reports whether an operation may have changed the system.
func mayHaveChanged(op *checker.Op) bool {
	if op.Outcome == checker.Failed || op.Kind == checker.Poll || op.Kind == checker.Notify {
		return false
	}
	return op.Kind == checker.Compact || (op.Kind.Writes() && !op.Refused())
}

// Lines returns the calls with their results, and with times relative to origin. A call is involved
// if it has one of the operations in evidence.
func (t *Transcript) Lines(origin, now world.Time, evidence []checker.Op) []Line {
	lines := make([]Line, len(t.calls))
	for i, r := range t.calls {
		ops := r.ops()
		l := r.line
		l.At = r.sent.Sub(origin)
		if r.random != (rand.PCG{}) {
			l.Random, _ = r.random.MarshalBinary() // cannot fail
		}
		if l.Result.Open {
			l.Result.Took = now.Sub(r.sent)
		}
		l.Result.Ops = len(ops)
		l.Result.Request = r.formatRequest()
		l.Result.Response = r.formatResponse()
		l.Result.Keys = keysOf(l.Call, ops)
		l.Result.Inert = (len(ops) > 0 || l.Kind == callReceive) && !slices.ContainsFunc(ops, mayHaveChanged)
		l.Result.Involved = slices.ContainsFunc(evidence, r.has)
		if len(ops) > 0 && ops[0].Outcome == checker.Ok { // a failure may count against an earlier node
			l.Result.Node = cmp.Or(world.NodeID(ops[0].Store), l.Result.Node)
		}
		lines[i] = l
	}
	return lines
}

// keysOf returns the keys that a call has written or seen. A watch counts as a key of its own.
func keysOf(call Call, ops []*checker.Op) (keys []string) {
	if call.Watch != nil {
		keys = append(keys, watchName(*call.Watch))
	}
	for _, op := range ops {
		switch {
		case op.Kind == checker.Notify:
			keys = append(keys, watchName(op.Feed.Watch))
		case op.Kind == checker.Commit:
			for _, change := range slices.Concat(op.Feed.Writes, op.Feed.Events) {
				keys = append(keys, change.Key)
			}
		case op.Kind == checker.Scan:
			for _, pair := range op.Pairs {
				keys = append(keys, pair.Key)
			}
		case op.Key != "":
			keys = append(keys, op.Key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Enclosing describes the call of which op is a part. It returns "" if op shows the whole call.
func (t *Transcript) Enclosing(op checker.Op) string {
	i := slices.IndexFunc(t.calls, func(r *recordedCall) bool { return r.has(op) })
	if i < 0 || t.calls[i].line.Kind == callReceive {
		return ""
	}
	if text := t.calls[i].formatRequest(); text != op.Call() {
		return text
	}
	return ""
}
