package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker/anomaly"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// This file writes the text of violations. For a register, the input is a diagnosis. Other models
// pass the wrong operation and the facts that contradict it to NewViolation.

// CounterexampleMax bounds the operations of a violation; see [Violation.Abridge].
const CounterexampleMax = 1000

// NewViolation returns the violation that the response of wrong contradicts the evidence. The
// message describes wrong, followed by format with the facts as its arguments. Among the facts, an
// *Op appears as its client and request and is added to the evidence, and a world.Time appears as
// in [Clock]. The counterexample holds wrong and the evidence, which together must fail the check
// without the rest of the history.
func NewViolation(wrong *Op, evidence []*Op, format string, facts ...any) *Violation {
	ops := append(slices.Clone(evidence), wrong)
	words := slices.Clone(facts)
	for i, fact := range facts {
		switch fact := fact.(type) {
		case *Op:
			ops = append(ops, fact)
			words[i] = fact.label()
		case world.Time:
			words[i] = Clock(fact)
		}
	}

	v := &Violation{Check: checkLinear, Key: wrong.Key, Wrong: wrong.ID}
	interval := phrase.Detail(" %s", wrong.formatInterval())
	reason := fmt.Sprintf(format, words...)
	v.setText(phrase.Format("%s → %s%s%s", wrong.label(), wrong.Response(), interval, reason))
	slices.SortStableFunc(ops, func(a, b *Op) int {
		return cmp.Or(cmp.Compare(a.Invoke, b.Invoke), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Client, b.Client))
	})
	v.Ops = xslices.Map(slices.Compact(ops), func(o *Op) Op { return *o })
	v.Abridge(CounterexampleMax)
	return v
}

// Abridge reduces the counterexample to the wrong operation and the last invoked others, at most n in
// total. The message then states that it is an excerpt. Abridge leaves a violation with arrows unchanged.
func (v *Violation) Abridge(n int) {
	cut := len(v.Ops) - n
	if cut <= 0 || len(v.Arrows) > 0 {
		return
	}
	if i := slices.IndexFunc(v.Ops, func(o Op) bool { return o.ID == v.Wrong }); i >= 0 && i < cut {
		v.Ops[cut] = v.Ops[i]
		if len(v.Notes) > cut {
			v.Notes[cut] = v.Notes[i]
		}
	}
	message := strings.Replace(v.Message, v.excerptNote(), "", 1)
	v.Ops = slices.Clone(v.Ops[cut:])
	v.Notes = v.Notes[min(cut, len(v.Notes)):]
	v.Omitted += cut
	v.Message = message + v.excerptNote()
}

// excerptNote returns the end of the message of an abridged violation.
func (v *Violation) excerptNote() string {
	return fmt.Sprintf("; the counterexample needs %d operations, of which the latest %d are kept",
		len(v.Ops)+v.Omitted, len(v.Ops))
}

// NewUnwrittenValue returns the violation that wrong returned a value that had not been written.
// write is the failed or later write of the value, or nil if there is none.
func NewUnwrittenValue(wrong *Op, value string, write *Op) *Violation {
	switch {
	case write == nil:
		return NewViolation(wrong, nil, ": %q was never written", value).Named(anomaly.FromNowhere)
	case write.Outcome == Failed:
		v := NewViolation(wrong, nil, ": %q was returned, although %s failed", value, write)
		return v.Named(anomaly.AbortedRead)
	}
	v := NewViolation(wrong, nil, ": %q was returned, although %s was not invoked until %s",
		value, write, write.Invoke)
	return v.Named(anomaly.FromFuture)
}

// Named sets the anomaly of v, derives the headline from it and from the message, and returns v.
func (v *Violation) Named(name string) *Violation {
	v.Anomaly = name
	v.Headline = Capitalize(name) + ": " + cmp.Or(v.Brief, v.Message)
	if name == anomaly.AbortedRead || name == anomaly.DuplicateWrite || name == anomaly.Overcount {
		v.Guarantee = atMostOnce
	}
	return v
}

// Explain sets the anomaly, headline, events and guarantee of a violation in the history h, and
// leaves its message unchanged. It does nothing if v has no operations or already has a headline,
// as the violations from [Check] do. Of the options, it uses only NodeName and FinalReadsStart.
func Explain(v *Violation, h Operations, opts Options) {
	if len(v.Ops) > 0 && v.Headline == "" {
		dg := newDiagnoser(v, h, opts)
		dg.annotate(dg.diagnose())
	}
}

// describeViolation sets the message of a violation that Check found with the given options. The
// names of anomalies presume linearizable reads, so a weaker level has them only on request.
func describeViolation(v *Violation, h Operations, opts Options) {
	if opts.NameAnomalies && v.Check != ScanForm {
		v.Check = checkLinear
	}
	dg := newDiagnoser(v, h, opts)
	dg.shrunk = true
	dg.excludesLag = opts.NameAnomalies && opts.Reads == StaleReads
	diagnose := dg.diagnose
	if v.Check != checkLinear && v.Check != ScanForm {
		diagnose = dg.diagnoseSession
	}
	d := diagnose()
	// Either text may fall back on the present Message, so both are formatted before it changes.
	message := dg.formatMessage(d, true /* detailed */)
	v.Brief = dg.formatMessage(d, false /* detailed */)
	v.Message = message
	if opts.Reads == linearizableReads || opts.NameAnomalies {
		dg.annotate(d)
	}
}

// noLinearization is the message of a violation without a more specific diagnosis.
func noLinearization(key string, ops int) string {
	return fmt.Sprintf("%d operations on %s have no linearization", ops, objectName(key))
}

// annotate stores d in the violation.
func (dg *diagnoser) annotate(d diagnosis) {
	dg.Anomaly = d.anomaly
	dg.Persists = d.persists
	if d.wrong != nil {
		dg.Legal = dg.legalResponses(d.wrong)
	}
	dg.Headline = Capitalize(d.anomaly) + ": " + dg.formatHeadline(d)
	dg.Guarantee = linearizability
	if dg.hasLogPositions {
		dg.Guarantee = d.guarantee
	}
	if d.wrong == nil {
		return
	}

	// The events are the wrong response, the operation that it contradicts, and the write of the
	// outdated value if that is unambiguous.
	ops := []*Op{d.wrong}
	if d.other != nil && d.anomaly != anomaly.FromNowhere && d.anomaly != anomaly.FromFuture {
		ops = []*Op{d.other, d.wrong}
		v := dg.observedContent(d.wrong)
		w := dg.writers(v)
		unambiguous := v.found && len(w) == 1 && w[0].Outcome == Ok
		if unambiguous && w[0].Return < d.other.Return {
			ops = slices.Insert(ops, 0, w[0])
		}
	}

	var events []Event
	for _, o := range ops {
		node := world.NodeID(o.NodeFor(dg.Key))
		events = append(events, Event{At: o.Return, Text: dg.formatEvent(o) + dg.servedBy(o), Node: node})
		dg.addOp(o)
	}
	dg.Wrong = d.wrong.ID
	dg.SetEvents(events...)
}

// containsOp reports whether o is among the operations of the violation.
func (v *Violation) containsOp(o *Op) bool {
	return slices.ContainsFunc(v.Ops, func(shown Op) bool { return shown.ID == o.ID })
}

// addOp adds o to the operations of the violation. It does nothing if o is already present, or if
// the violation has arrows, whose indexes an insertion would invalidate.
func (v *Violation) addOp(o *Op) {
	if len(v.Arrows) > 0 || v.containsOp(o) {
		return
	}
	at, _ := slices.BinarySearchFunc(v.Ops, *o, byInvocation)
	v.Ops = slices.Insert(v.Ops, at, *o)
	if len(v.Notes) > 0 && at <= len(v.Notes) {
		v.Notes = slices.Insert(v.Notes, at, "")
	}
}

// formatMessage states the wrong response and why it is wrong, with times and log positions if
// detailed.
func (dg *diagnoser) formatMessage(d diagnosis, detailed bool) string {
	describe := func(o *Op) string {
		if !detailed || o.Client == Start {
			return dg.formatEvent(o)
		}
		return dg.formatEvent(o) + " " + o.formatInterval() + dg.servedBy(o)
	}

	var reason string
	switch d.anomaly {
	case anomaly.Contradiction, anomaly.MalformedScan:
		if detailed {
			return dg.Message
		}
		return cmp.Or(dg.Brief, dg.Message)
	case anomaly.FromNowhere:
		reason = "but that value was never written to the key"
		if d.wrong.FoundOnly() {
			reason = "but the key was never written"
		}
		if d.other != nil {
			reason += fmt.Sprintf(": %s wrote it to %s", d.other.ClientName(), KeyName(d.other.Key))
		}
	case anomaly.FromFuture:
		reason = fmt.Sprintf("before %s was invoked at %s", d.other.label(), Clock(d.other.Invoke))
	case anomaly.WrongRefusal:
		reason = "but that is the expected value, so the swap should have succeeded"
		if d.wrong.ReadUnknown {
			reason = "but the other responses show that the key held the expected value"
		}
	case anomaly.LostUpdate:
		reason = fmt.Sprintf("and %s: both replaced %s, which was written once",
			describe(d.other), dg.formatContent(dg.observedContent(d.wrong)))
	case anomaly.AbortedRead:
		reason = "although " + describe(d.other)
		if d.other.Refused() {
			reason = fmt.Sprintf("although %s did not swap", d.other.label())
		}
	case divergentOrder:
		reason = fmt.Sprintf("which contradicts the order in which %s observed the writes", d.other.ClientName())
	case nonMonotonicRead:
		reason = "which is older than the same client's earlier read: " + describe(d.other)
	case missedOwnWrite:
		reason = "which is older than the same client's earlier write: " + describe(d.other)
	default:
		reason = "although " + describe(d.other)
		if !dg.hasLogPositions && dg.observedContent(d.wrong).found && !d.wrong.ReadUnknown && !d.other.wrote() {
			reason += fmt.Sprintf(", after %s had been written", quote(dg.observedContent(d.wrong).value))
		}
	}
	return describe(d.wrong) + ", " + reason
}

// formatHeadline is like formatMessage, but omits the details. If a response does not reflect an
// earlier operation, the headline names both results and their servers. The clients are not to
// blame, and log positions mean nothing to most readers.
func (dg *diagnoser) formatHeadline(d diagnosis) string {
	earlier := d.other
	o := d.wrong
	missesEarlier := []string{
		anomaly.StaleRead, anomaly.LostWrite, anomaly.LostOrStale, anomaly.Resurrected, anomaly.IncompleteScan,
	}
	if !slices.Contains(missesEarlier, d.anomaly) {
		return dg.formatMessage(d, false /* detailed */)
	}

	found := dg.formatFinding(o, "" /* adverb */)
	if dg.isObject {
		if source, element := dg.missedElement(o); source != nil {
			earlier = source
			found = fmt.Sprintf("%s found %s without %s", dg.formatRequest(o), objectName(dg.Key), quote(element))
			if !source.wrote() {
				return fmt.Sprintf("%s, although %s had already found that element", found, dg.formatRequest(source))
			}
		} else if len(dg.Legal) > 0 {
			return fmt.Sprintf("%s, although the acknowledged increments amount to %s", found, dg.Legal[0])
		}
	} else if !dg.differsFrom(earlier, o) {
		// Only its log position shows that the earlier operation was newer, so a value is better
		// evidence.
		writers := xslices.Filter(dg.writers(dg.observedContent(o)), dg.containsOp)
		earlier = cmp.Or(dg.lastNewerOp(o, dg.shown, writers), earlier)
	}

	text := found + ", " + dg.formatContradiction(earlier, o)
	if o.isConditional() && o.Swapped && !dg.hasLogPositions { // only its success shows what it has found
		text += fmt.Sprintf("; or else the %s has ignored its condition", o.Kind)
	}
	return text
}

// formatContradiction describes the earlier operation whose effect o lacks.
func (dg *diagnoser) formatContradiction(earlier, o *Op) string {
	switch server := dg.serverName(earlier); {
	case !dg.differsFrom(earlier, o):
		return fmt.Sprintf("in an older state than %s had already seen", dg.formatRequest(earlier))
	case earlier.wrote() && server == "":
		return fmt.Sprintf("although %s had already been acknowledged", earlier.Call())
	case earlier.wrote():
		return fmt.Sprintf("although %s had already acknowledged %s", server, earlier.Call())
	}
	return "although " + dg.formatFinding(earlier, "had already ")
}

// differsFrom reports whether earlier has left the key with another content than o has found.
func (dg *diagnoser) differsFrom(earlier, o *Op) bool {
	return earlier.covers(dg.Key) && (dg.isObject || dg.contentAfter(earlier) != dg.observedContent(o))
}

// formatRequest names an operation by its kind and its server: "a get at s4".
func (dg *diagnoser) formatRequest(o *Op) string {
	if server := dg.serverName(o); server != "" {
		return withArticle(o.Kind.String()) + " at " + server
	}
	return withArticle(o.Kind.String())
}

// formatFinding describes the content that o observed: `a get at s4 found x = "7"`. The adverb
// precedes the verb.
func (dg *diagnoser) formatFinding(o *Op, adverb string) string {
	if dg.isObject || (o.ReadUnknown && o.Refused()) {
		return fmt.Sprintf("%s %sreturned %s for %s", dg.formatRequest(o), adverb, o.Response(), objectName(dg.Key))
	}
	return fmt.Sprintf("%s %sfound %s", dg.formatRequest(o), adverb, dg.formatContent(dg.observedContent(o)))
}

// withArticle returns a non-empty noun with its indefinite article.
func withArticle(noun string) string {
	if strings.ContainsAny(noun[:1], "aeiou") {
		return "an " + noun
	}
	return "a " + noun
}

// formatEvent states the outcome of o, for example `c3's get found x = "7"`.
func (dg *diagnoser) formatEvent(o *Op) string {
	switch {
	case o.Client == Start:
		return o.String()
	case o.Outcome == Failed:
		return o.label() + " failed"
	case o.observes() && (dg.isObject || !o.covers(dg.Key)):
		return o.label() + " returned " + o.Response()
	case o.ReadUnknown && o.Refused():
		return o.label() + " was refused"
	case o.observes() && !o.wrote():
		return fmt.Sprintf("%s's %s found %s", o.ClientName(), o.Kind, dg.formatContent(dg.observedContent(o)))
	}
	return o.label() + " was acknowledged"
}

func (dg *diagnoser) formatContent(v content) string { return v.format(dg.Key) }

// format returns `x = "7"`, `x present` or `x absent`.
func (v content) format(key string) string {
	if v.unknown {
		return objectName(key) + " present"
	}
	if v.found {
		return objectName(key) + " = " + quote(v.value)
	}
	return objectName(key) + " absent"
}

// serverName names the store or the region that responded, or returns "" if neither is known.
func (dg *diagnoser) serverName(o *Op) string {
	node := world.NodeID(o.NodeFor(dg.Key))
	if node != 0 && dg.nodeName != nil {
		return dg.nodeName(node)
	}
	if node != 0 {
		return phrase.Store(node).String()
	}
	if o.Region != 0 {
		return fmt.Sprintf("region %d", o.Region)
	}
	return ""
}

// servedBy returns the server and log position of o, formatted as a suffix for the result of
// formatEvent. It returns "" if they are unknown.
func (dg *diagnoser) servedBy(o *Op) (s string) {
	if o.Store != 0 && o.observes() && !o.wrote() {
		s = " at " + dg.serverName(o)
	} else if o.Store != 0 {
		s = " by " + dg.serverName(o)
	}
	if o.Region != 0 {
		s += fmt.Sprintf(" (region %d, term %d, index %d)", o.Region, o.Term, o.ApplyIndex)
	}
	return s
}

// The notes of the operations that the shrinker has weakened.
const (
	droppedConditionNote = "its condition is irrelevant to the violation"
	inProgressNote       = "still in progress when the violation occurred"
)

// note returns the entry of Violation.Notes for a step of a counterexample. It describes the part
// of the operation o that matters, and is "" if the whole operation does.
func (k *keyHistory) note(st *step, o *Op) string {
	switch {
	case o.Kind == Scan:
		return "found " + content{found: st.Value != absent, value: k.values[st.Value]}.format(k.key)
	case st.Weak:
		return droppedConditionNote
	case st.Open && o.Outcome == Ok:
		return inProgressNote
	}
	return ""
}
