package workloads

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/padding"
)

// partsShown is the maximum number of results or entries in the description of a response.
const partsShown = 12

// formatRequest describes the call.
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
		return Step{Kind: checker.Compact, Revision: c.Revision}.String()
	case callScan, callScanGroup:
		return Step{Kind: checker.Scan, Key: c.Key, End: c.End, Limit: int64(c.Count), Descend: c.Reverse}.String()
	case callDeleteRange, callDeleteGroup:
		return Step{Kind: checker.Delete, Key: c.Key, End: c.End}.String()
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

// formatResponse describes the response or the error.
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

// formatOutcome describes the response to one operation.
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

// addIf appends a part if the condition holds.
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

// formatWatch describes a watch with its options.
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
	p = append(p, formatList(r.Then, Step.String))
	p.addIf(len(r.Else) > 0, "else %s", formatList(r.Else, Step.String))
	return strings.Join(p, " ")
}

// formatCondition describes an element of Request.If.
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
func (s Step) String() string {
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
func (r Response) format(steps []Step) string {
	formatEntry := func(e Entry) string {
		return fmt.Sprintf("%s = %q (revision %d, version %d)", e.Key, padding.Abbreviate(e.Value), e.Modified, e.Version)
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
