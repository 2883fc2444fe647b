package workloads

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/padding"
	"ordeal/world"
)

// ScriptVersion is the version of the format of a Script.
const ScriptVersion = 1

// A Script lists the calls of a run. Another run can make these calls instead of generating its own.
// Each call records its own operations, so the history of any subset of the calls can be checked.
type Script struct {
	// Version is ScriptVersion.
	Version int `json:"version"`
	// Origin is the start of the fault phase in the recorded run, or 0. A run that follows the script
	// waits for that time, so that a shorter setup does not shift the rest against the system's timers.
	Origin world.Time `json:"origin_ns,omitempty"`
	// Lines is sorted by time.
	Lines []Line `json:"lines"`
}

// Phase is the part of a run in which a call is made.
type Phase string

const (
	// SetupPhase precedes the faults. Its calls are made one after another, without pauses.
	SetupPhase Phase = "setup"
	// MainPhase lasts from the first fault until the system is healed.
	MainPhase Phase = ""
	// FinalPhase checks the healed system, and also has the probes of earlier steps. A scripted run
	// generates these calls as usual.
	FinalPhase Phase = "final"
)

// Line is a call with its circumstances.
type Line struct {
	// Workload names the client's workload.
	Workload string `json:"workload,omitempty"`
	// Client is the client's zero-based index.
	Client int `json:"client"`
	// Phase is the part of the run.
	Phase Phase `json:"phase,omitempty"`
	// At is the time since Script.Origin. A client that is busy then makes the call later.
	At time.Duration `json:"at_ns"`
	// Timeout limits each request; 0 selects the default.
	Timeout time.Duration `json:"timeout_ns,omitempty"`
	// Route is the route of the call, if the client can follow one.
	Route Route `json:"route,omitzero"`
	Call
	// Random is the state of a simulated client's random numbers, from rand.PCG.MarshalBinary, or nil.
	// It repeats the choices of the client library, such as a replica or a commit protocol.
	Random []byte `json:"random,omitempty"`
	// Latest is the highest revision that any client had seen when the call was made. Here and
	// below, the offsets of a stream count as its revisions.
	Latest int64 `json:"latest,omitempty"`
	// Produced is the revision of the call's change, or 0.
	Produced int64 `json:"produced,omitempty"`
	// Result has no influence on a scripted run.
	Result CallResult `json:"result,omitzero"`
}

// CallResult describes a call that was made.
type CallResult struct {
	// Took is the time until the response or, if Open is set, until the end of the run.
	Took time.Duration `json:"took_ns"`
	// Open is set if the call has not returned.
	Open bool `json:"open,omitempty"`
	// Node is the node that received the call, or 0 if that is unknown.
	Node world.NodeID `json:"node,omitempty"`
	// Request describes the call.
	Request string `json:"request"`
	// Response describes the response or the error.
	Response string `json:"response"`
	// Ops is the number of the call's operations in the history.
	Ops int `json:"ops,omitempty"`
	// Keys lists the keys of those operations.
	Keys []string `json:"keys,omitempty"`
	// Inert is set for a call that has only read, or was refused.
	Inert bool `json:"inert,omitempty"`
	// Involved is set if the call is a part of the evidence for the run's main failure.
	Involved bool `json:"involved,omitempty"`
}

// End returns the time since Script.Origin at which the call ended.
func (l Line) End() time.Duration { return l.At + l.Result.Took }

// CallKind is the type of a Call. The table performers shows the fields that each kind uses.
type CallKind string

// The calls of workloads.
const (
	callGet              CallKind = "get"
	callPut              CallKind = "put"
	callDelete           CallKind = "delete"
	callSwap             CallKind = "compare-and-swap"
	callCompareAndDelete CallKind = "compare-and-delete"
	callScan             CallKind = "scan"
	callDeleteRange      CallKind = "delete range"
	callPutGroup         CallKind = "batch put"
	callGetGroup         CallKind = "batch get"
	callScanGroup        CallKind = "scan batch"
	callDeleteGroup      CallKind = "delete batch"
	callUpdate           CallKind = "update"
	callTransact         CallKind = "transaction"
	callPipeline         CallKind = "pipeline"
	callConcurrently     CallKind = "concurrent calls"
	callExecute          CallKind = "execute"
	callLock             CallKind = "lock"
	callLead             CallKind = "lead"
	callEnqueue          CallKind = "enqueue"
	callTake             CallKind = "take"
	callAcknowledge      CallKind = "acknowledge"
	callRelease          CallKind = "release"
	callDisconnect       CallKind = "disconnect"
	callSend             CallKind = "send"
	callPoll             CallKind = "poll"
	callCommit           CallKind = "commit"
	callCompact          CallKind = "compact"
	callStartWatch       CallKind = "start watch"
	callCancelWatch      CallKind = "cancel watch"
	callCloseWatches     CallKind = "close the watch stream"
	callRequestProgress  CallKind = "request a progress notification"
	callReceive          CallKind = "receive from the watch stream"
)

// Call holds the arguments of one step of a client, which is usually a single request. Its values
// are abbreviated as in the history.
type Call struct {
	// Kind decides which of the other fields apply.
	Kind CallKind `json:"call"`
	// Key names a key, a group, a lock, a queue or a stream, or is the start of a range.
	Key string `json:"key,omitempty"`
	// End is the exclusive end of a range.
	End string `json:"end,omitempty"`
	// Keys lists the keys that a transaction reads, or that another call may delete.
	Keys []string `json:"keys,omitempty"`
	// Value is the value, element or message.
	Value string `json:"value,omitempty"`
	// Expect is the expected value of a conditional write; nil expects an absent key.
	Expect *string `json:"expect,omitempty"`
	// Count is the limit of a read, or the number of Keys to which a transaction appends.
	Count int `json:"count,omitempty"`
	// Reverse makes a scan descend.
	Reverse bool `json:"reverse,omitempty"`
	// Abandon lets the lease of a lock expire.
	Abandon bool `json:"abandon,omitempty"`
	// For is how long to hold a lock or a leadership, or to receive notifications.
	For time.Duration `json:"for_ns,omitempty"`
	// Revision is the revision to compact, or the offset after which to poll.
	Revision int64 `json:"revision,omitempty"`
	// Slot is the index of a watch among those of its client.
	Slot int `json:"slot,omitempty"`
	// Watch is the watch to start or cancel.
	Watch *checker.Watch `json:"watch,omitempty"`
	// Writes holds the changes of a commit.
	Writes []checker.Change `json:"writes,omitempty"`
	// Commands holds the commands of a pipeline, or of concurrent calls.
	Commands []Command `json:"commands,omitempty"`
	// Request is a request of the revisions workload.
	Request *Request `json:"request,omitempty"`
}

// Name returns the kind of the call or, if that kind has many forms, the form, such as "compact".
func (c Call) Name() string {
	if c.Kind == callExecute && !c.Request.Txn {
		return string(c.Request.Then[0].Kind)
	}
	return string(c.Kind)
}

// Validate returns an error if a run with the given number of clients cannot follow the script. It
// does not verify that the calls are a subset of recorded ones.
func (s *Script) Validate(clients int) error {
	if s.Version != ScriptVersion {
		return fmt.Errorf("script of version %d, want %d: use the version of Ordeal that wrote it",
			s.Version, ScriptVersion)
	}
	for i, l := range s.Lines {
		switch {
		case performers[l.Kind] == nil:
			return fmt.Errorf("script, call %d: unknown kind %q", i+1, l.Kind)
		case l.Client < 0 || l.Client >= clients:
			return fmt.Errorf("script, call %d: client %d, want 0 to %d", i+1, l.Client, clients-1)
		case l.Random != nil && new(rand.PCG).UnmarshalBinary(l.Random) != nil:
			return fmt.Errorf("script, call %d: invalid random state", i+1)
		case l.Slot < 0 || l.Slot > feedWatchesCrowded:
			return fmt.Errorf("script, call %d: slot %d, want 0 to %d", i+1, l.Slot, feedWatchesCrowded)
		case l.Phase != SetupPhase && l.Phase != MainPhase && l.Phase != FinalPhase:
			return fmt.Errorf("script, call %d: unknown phase %q", i+1, l.Phase)
		case !l.hasArguments():
			return fmt.Errorf("script, call %d: missing arguments of %q", i+1, l.Kind)
		}
	}
	return nil
}

// hasArguments reports whether the call has the arguments without which it cannot be made.
func (c Call) hasArguments() bool {
	switch c.Kind {
	case callExecute:
		return c.Request != nil && (c.Request.Txn || len(c.Request.Then) == 1)
	case callStartWatch:
		return c.Watch != nil
	case callTransact:
		return c.Count >= 0 && c.Count <= len(c.Keys)
	case callDeleteRange:
		return len(c.Keys) > 0
	case callCommit:
		return len(c.Writes) > 0
	case callCompareAndDelete:
		return c.Expect != nil
	case callPipeline, callConcurrently:
		return len(c.Commands) > 0 && !slices.ContainsFunc(c.Commands, func(c Command) bool { return len(c.Keys) == 0 })
	}
	return true
}

func (s *Script) linesOf(workload string, client int, phase Phase) []Line {
	matches := func(l Line) bool { return l.Workload == workload && l.Client == client && l.Phase == phase }
	return xslices.Filter(s.Lines, matches)
}

// partsShown is the maximum number of results or entries in the description of a response.
const partsShown = 12

func (r *recordedCall) formatRequest() string {
	c := r.line.Call
	ops := r.ops()
	switch c.Kind {
	case callExecute:
		return c.Request.String()
	case callCommit:
		return "commit " + formatList(c.Writes, checker.Change.String)
	case callPipeline, callConcurrently:
		return string(c.Kind) + " " + formatList(c.Commands, Command.String)
	case callCompact:
		return RequestStep{Kind: checker.Compact, Revision: c.Revision}.String()
	case callScan, callScanGroup:
		scan := RequestStep{Kind: checker.Scan, Key: c.Key, End: c.End, Limit: int64(c.Count), Descend: c.Reverse}
		return scan.String()
	case callDeleteRange, callDeleteGroup:
		return RequestStep{Kind: checker.Delete, Key: c.Key, End: c.End}.String()
	case callLock:
		return fmt.Sprintf("acquire %s with a lease of %v, and renew the lease every %v for up to %v",
			c.Key, lockTTL, lockRenewEvery, c.For.Round(time.Millisecond))
	case callLead:
		return fmt.Sprintf("campaign for %s with a lease of %v, and lead for up to %v",
			c.Key, lockTTL, c.For.Round(time.Millisecond))
	case callRelease:
		return fmt.Sprintf("release %q in %s", c.Value, c.Key)
	case callStartWatch:
		return "start " + formatWatch(*c.Watch)
	case callCancelWatch:
		return "cancel " + watchName(*c.Watch)
	case callCloseWatches, callRequestProgress, callReceive, callDisconnect:
		return string(c.Kind)
	}
	if len(ops) == 1 {
		return ops[0].Call()
	}
	return string(c.Kind) + " " + formatList(ops, (*checker.Op).Call)
}

func (r *recordedCall) formatResponse() string {
	ops := r.ops()
	switch {
	case r.response != nil:
		return r.response()
	case len(ops) == 0 && r.line.Kind == callReceive:
		return "nothing"
	case len(ops) == 0:
		return "sent"
	}
	results := xslices.Map(ops, formatOutcome)
	sharesOutcome := len(r.line.Commands) == 0
	if last := ops[len(ops)-1]; sharesOutcome && last.Outcome != checker.Ok && last.Kind != checker.Notify {
		return formatOutcome(last) // writes come last, and only they can be indeterminate
	}
	if len(slices.Compact(slices.Clone(results))) == 1 && r.line.Kind != callReceive {
		return results[0]
	}
	return formatList(results, func(text string) string { return text })
}

func formatOutcome(op *checker.Op) string {
	switch {
	case op.Return == checker.Never:
		return "no response"
	case op.Outcome != checker.Ok:
		return formatError(op.Err, op.Outcome == checker.Failed)
	case op.Kind == checker.Notify:
		return watchName(op.Feed.Watch) + ": " + op.Response()
	case op.Kind == checker.Scan:
		return formatList(op.Pairs, func(p checker.KV) string { return fmt.Sprintf("%s = %q", p.Key, p.Value) })
	case op.Revision != 0 && !op.Kind.OfObject():
		return fmt.Sprintf("%s at revision %d", op.Response(), op.Revision)
	}
	return op.Response()
}

// formatError describes an error. definite is set if the request had no effect.
func formatError(message string, definite bool) string {
	if definite {
		return "failed: " + message
	}
	return "unknown outcome: " + message
}

// formatList formats at most partsShown items, in braces.
func formatList[T any](items []T, format func(T) string) string {
	texts := xslices.Map(items[:min(len(items), partsShown)], format)
	if len(items) > partsShown {
		texts = append(texts, fmt.Sprintf("%d more", len(items)-partsShown))
	}
	return "{" + strings.Join(texts, "; ") + "}"
}

// phrases builds a description from optional parts.
type phrases []string

func (p *phrases) addIf(condition bool, format string, args ...any) {
	if condition {
		*p = append(*p, fmt.Sprintf(format, args...))
	}
}

// String describes the command: "get a, b" or `append "x" to a`.
func (c Command) String() string {
	if c.Suffix == "" {
		return "get " + strings.Join(c.Keys, ", ")
	}
	return fmt.Sprintf("append %q to %s", c.operation().Value, c.Keys[0])
}

// watchName returns a name such as "watch 7".
func watchName(w checker.Watch) string { return fmt.Sprint("watch ", w.ID) }

func formatWatch(w checker.Watch) string {
	p := phrases{watchName(w), "of", w.Span.String()}
	p.addIf(w.From != 0, "from revision %d", w.From)
	p.addIf(w.NoPuts, "(no puts)")
	p.addIf(w.NoDeletes, "(no deletes)")
	p.addIf(w.Prev, "(with previous values)")
	p.addIf(w.Progress, "(with periodic progress notifications)")
	p.addIf(w.Fragment, "(in fragments)")
	return strings.Join(p, " ")
}

// String describes the request: `transaction if {x is absent} then {put x = "1"} else {get x}`.
func (r Request) String() string {
	if !r.Txn {
		return r.Then[0].String()
	}
	p := phrases{"transaction"}
	p.addIf(len(r.If) > 0, "if %s then", formatList(r.If, formatCondition))
	p = append(p, formatList(r.Then, RequestStep.String))
	p.addIf(len(r.Else) > 0, "else %s", formatList(r.Else, RequestStep.String))
	return strings.Join(p, " ")
}

func formatCondition(e Entry) string {
	switch {
	case e.Version != 0:
		return fmt.Sprintf("%s has version %d", e.Key, e.Version)
	case e.Modified != 0:
		return fmt.Sprintf("%s was modified at revision %d", e.Key, e.Modified)
	}
	return e.Key + " is absent"
}

// String describes the step: "get [a, c) at revision 7 (keys only)".
func (s RequestStep) String() string {
	p := phrases{string(s.Kind)}
	p.addIf(s.Key != "", "%s", checker.Span{Key: s.Key, End: s.End})
	p.addIf(s.Kind == checker.Scan && s.End == "", "to the end")
	p.addIf(s.Kind == checker.Put, "= %q", padding.Abbreviate(s.Value))
	p.addIf(s.Kind == checker.Put && s.Lease != 0, "with")
	p.addIf(s.Lease != 0, "lease %d", s.Lease)
	p.addIf(s.Revision != 0, "at revision %d", s.Revision)
	p.addIf(s.Limit != 0, "limit %d", s.Limit)
	p.addIf(s.KeysOnly, "(keys only)")
	p.addIf(s.CountOnly, "(count only)")
	p.addIf(s.Descend, "(descending)")
	p.addIf(s.Local, "(serializable)")
	p.addIf(s.Previous, "(with previous values)")
	p.addIf(s.Physical, "(physical)")
	return strings.Join(p, " ")
}

// format describes the response, given the steps of the branch that was taken.
func (r Response) format(steps []RequestStep) string {
	formatEntry := func(e Entry) string {
		value := padding.Abbreviate(e.Value)
		return fmt.Sprintf("%s = %q (revision %d, version %d)", e.Key, value, e.Modified, e.Version)
	}
	var p phrases
	p.addIf(r.TookElse, "else branch")
	for i, s := range steps {
		result := r.Results[i]
		switch {
		case s.CountOnly:
			p = append(p, fmt.Sprint("count ", result.Count))
		case s.Kind == checker.Get:
			p = append(p, "found "+formatList(result.Entries, formatEntry))
		case s.Previous:
			p = append(p, "replaced "+formatList(result.Entries, formatEntry))
		case s.Kind == checker.Delete:
			p = append(p, fmt.Sprint("deleted ", result.Count))
		default:
			p = append(p, "ok")
		}
	}
	return fmt.Sprintf("%s, at revision %d", strings.Join(p, ", "), r.Revision)
}
