package nemesis

import (
	"regexp"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// goroutinePauses stops one goroutine instead of a whole node. It
// widens a race that is known, so only cases and written plans have it.
var goroutinePauses = Variant{
	Name:  "pause/goroutine",
	About: "one goroutine of a simulated server is paused",
	lasts: true,
	needs: []requirement{needGoroutinePauses},
	forms: []form{{
		text: "pause-goroutine {Nodes} in {Site} before {Point:" + pointWords + "} by {Length:1ns..1m} " +
			"[odds({Odds:1..1000000})]",
		prototype: PauseGoroutine{GoroutinePause: target.GoroutinePause{Odds: 1}},
		written:   true,
		about: "pauses a goroutine of a simulated server whenever FUNCTION is about to perform such an " +
			"operation, or at one in `odds` of them. FUNCTION is a name such as `wal.(*WAL).Save`, to which " +
			"`under CALLER` may be appended. One goroutine pauses at a time, and each pause is the state `" +
			target.GoroutinePaused + "`",
		step: "pauses a goroutine of {Nodes} for {Length} in {Site}, before this operation: {Point}",
	}},
	precondition:     func(Options) bool { return false },
	preconditionText: "a written plan, which names the function",
}

// pointWords lists the names of the points, in order.
const pointWords = "allocation|lock|channel|sync|file-change"

// functionPattern matches the name of a function.
var functionPattern = regexp.MustCompile(`^\S+\.\S*`)

// readSite parses a site such as "main.syncPath under main.snapshot".
func readSite(s *target.Site, in *scanner) bool {
	readName := func(to *string) bool {
		in.skipSpace()
		*to = in.take(functionPattern)
		return *to != "" || in.recordExpected(in.pos, "a function such as main.snapshot")
	}
	if !readName(&s.Function) {
		return false
	}
	in.skipSpace()
	return !in.literal("under") || readName(&s.Caller)
}

var needGoroutinePauses = processOnly(requirementOf[target.GoroutinePauses]("pauses of goroutines, which need simulated time"))

// PauseGoroutine is the fault that keeps a [target.GoroutinePause] in effect.
type PauseGoroutine struct {
	Nodes Selector
	target.GoroutinePause
}

// apply adds the pause to the selected nodes, whether or not they are up.
func (f PauseGoroutine) apply(_ world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	f.Nodes.note(t, nodes)
	for _, n := range nodes {
		stop := capability[target.GoroutinePauses](t).PauseGoroutines(n, f.GoroutinePause)
		impairNode(t, world.NodeDisturbed, n, unit{"goroutine", "paused"}, stop)
	}
	return Evidence{}, nil
}
