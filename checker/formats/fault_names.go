package formats

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Each test names the operations of its nemesis as it likes, but most follow a few conventions:
// start-X and stop-X, kill and start, pause and resume. This file infers the meaning of an
// operation from its name.

// The families of faults whose effects are known.
const (
	partitionFamily = "partition"
	killFamily      = "kill"
	pauseFamily     = "pause"
	clockFamily     = "clock"
	// unnamedFamily is that of a bare :start.
	unnamedFamily = "fault"
)

// faultFamily is a row of faultFamilies.
type faultFamily struct {
	name string
	// words lists the parts of the name of an operation that select the family.
	words string
	// effect is the impairment of each target.
	effect world.ImpairmentKind
}

// faultFamilies is searched in order.
var faultFamilies = []faultFamily{
	{name: partitionFamily, words: "partition partitions partitioner isolate netsplit", effect: world.NodeDisturbed},
	{name: killFamily, words: "kill killer crash", effect: world.NodeDown},
	{name: pauseFamily, words: "pause suspend freeze hammer resume unpause unfreeze", effect: world.NodePaused},
	{name: clockFamily, words: "clock clocks bump strobe skew", effect: world.ClockChanged},
	{name: "disk", words: "disk bitflip truncate corrupt", effect: world.DiskImpaired},
	{name: "net", words: "packet packets slow flaky fast", effect: world.LinksDegraded},
}

// The verbs in the names of the operations.
var (
	startVerbs = []string{"start", "restart", "begin", "revive"}
	endVerbs   = []string{"stop", "end", "heal", "recover", "restore", "reset", "resume", "unpause", "unfreeze", "fast"}
	// fillerWords do not distinguish one fault from another.
	fillerWords = []string{"node", "nodes", "all", "one", "process", "db", "network", "nemesis"}
)

// faultAction is the meaning of an operation of the nemesis.
type faultAction struct {
	nemesisOp
	// verb is the word of startVerbs or endVerbs in the name, or "".
	verb string
	// family is the zero value if the effect is unknown.
	family faultFamily
	// subject is the rest of the name, such as "pd" in kill-pd.
	subject string
	// ends is set if the operation ends faults instead of beginning one.
	ends bool
}

// familyOf returns the first family that one of the words selects, or the zero value.
func familyOf(words ...string) faultFamily {
	return xslices.Find(faultFamilies, func(f faultFamily) bool {
		return slices.ContainsFunc(strings.Fields(f.words), func(w string) bool { return slices.Contains(words, w) })
	})
}

// parseFaultAction interprets the name of an operation, regardless of the other operations.
func parseFaultAction(op nemesisOp) faultAction {
	words := strings.FieldsFunc(strings.ToLower(op.name), func(c rune) bool { return !unicode.IsLetter(c) })
	a := faultAction{nemesisOp: op, family: familyOf(words...)}
	for _, word := range words {
		switch {
		case slices.Contains(startVerbs, word) || slices.Contains(endVerbs, word):
			a.verb = cmp.Or(a.verb, word)
		case familyOf(word).name == "" && !slices.Contains(fillerWords, word):
			a.subject = strings.TrimPrefix(a.subject+"-"+word, "-")
		}
	}
	if op.name == "reset" {
		a.family = familyOf(clockFamily)
	}
	a.ends = slices.Contains(endVerbs, a.verb)
	if a.family.name == "" && a.subject == "" && slices.Contains(words, "node") {
		a.applyToServer()
	}
	return a
}

// applyToServer makes a start or a stop concern a server instead of a fault.
func (a *faultAction) applyToServer() {
	if a.verb == "stop" || slices.Contains(startVerbs, a.verb) {
		a.family = familyOf(killFamily)
		a.ends = a.verb != "stop"
	}
}

// isEndedByHeal reports whether the action is a fault for which tests use a bare :heal or :stop.
func (a faultAction) isEndedByHeal() bool {
	return !a.ends && (a.family.name == partitionFamily || a.family.effect == world.LinksDegraded || a.verb == "start")
}

// resolveStarts decides whether start and stop concern a fault or a server. They concern a server
// if the history first stops it, or kills it and never stops it.
func (r *reader) resolveStarts(actions []faultAction) {
	killed := map[string]bool{}
	stopped := map[string]bool{}
	stoppedFirst := map[string]bool{}
	for _, a := range slices.Backward(actions) {
		switch {
		case a.family.name == killFamily && !a.ends:
			killed[a.subject] = true
			killed[""] = true
		case a.family.name != "":
		case a.verb == "stop":
			stopped[a.subject] = true
			// A test may stop a fault that it has not started, but then names no node.
			stoppedFirst[a.subject] = r.nodesIn(a.argument) != nil || (a.subject != "" && r.nodesIn(a.result) != nil)
		case a.verb == "start":
			stoppedFirst[a.subject] = false
		}
	}
	for i := range actions {
		a := &actions[i]
		wasKilled := killed[a.subject]
		if a.subject == "" {
			// If the history also has a bare :stop, then :start and :stop delimit another fault.
			wasKilled = wasKilled && (!stopped[""] || a.verb == "restart")
		}
		isServer := stoppedFirst[a.subject] || wasKilled
		if a.family.name == "" && isServer {
			a.applyToServer()
		}
	}
}
