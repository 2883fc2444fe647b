package objects

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/world"
)

// A script is one small history of key x in a test file. It starts with "accept" or "reject", the
// model and a title, followed by one operation per line, with times in milliseconds:
//
//	c1 append a 10-20    c1 append a 10-? (unknown)    c1 append a 10-20 failed
//	c1 add a 10-20       c1 remove a 10-20             c1 increment -2 10-20
//	c2 get a b 10-20     c2 get 10-20 (absent)
//
// A line "words …" gives text that the violation's message must contain, and a line "ops N" gives
// the size of the counterexample.
type script struct {
	model, title string
	reject       bool
	words        []string
	ops          int
	h            checker.History
}

// readScripts parses a file in the format described at [script].
func readScripts(t *testing.T, path string) []script {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	var all []script
	for n, line := range strings.Split(string(data), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if words[0] == "accept" || words[0] == "reject" {
			all = append(all,
				script{model: words[1], title: strings.Join(words[2:], " "), reject: words[0] == "reject"})
			continue
		}
		s := &all[len(all)-1]
		switch words[0] {
		case "words":
			s.words = append(s.words, strings.Join(words[1:], " "))
		case "ops":
			s.ops, err = strconv.Atoi(words[1])
		default:
			var o checker.Op
			o, err = parseOp(s.model, words)
			o.ID = len(s.h.Ops) + 1
			s.h.Ops = append(s.h.Ops, o)
		}
		require.NoErrorf(t, err, "%s:%d: %s", path, n+1, line)
	}
	return all
}

// parseOp parses the words of an operation: client, kind, arguments, interval and an optional
// "failed".
func parseOp(model string, words []string) (checker.Op, error) {
	o := checker.Op{Key: "x", Outcome: checker.Ok, Kind: checker.OpKind(words[1])}
	if words[len(words)-1] == "failed" {
		o.Outcome = checker.Failed
		words = words[:len(words)-1]
	}
	if _, err := fmt.Sscanf(words[0], "c%d", &o.Client); err != nil {
		return o, err
	}
	args := words[2 : len(words)-1]
	switch {
	case o.Kind != checker.Get:
		o.Value = args[0]
	case model == "counter":
		o.Found = len(args) > 0
		if o.Found {
			o.Read = args[0]
		}
	default:
		o.Found = len(args) > 0
		if o.Found {
			o.Items = args
		}
	}
	from, to, _ := strings.Cut(words[len(words)-1], "-")
	at, err := strconv.Atoi(from)
	if err != nil {
		return o, err
	}
	o.Invoke = world.Time(at) * 1_000_000
	if to == "?" {
		o.Outcome = checker.Unknown
		o.Return = checker.Never
		return o, nil
	}
	at, err = strconv.Atoi(to)
	o.Return = world.Time(at) * 1_000_000
	return o, err
}

// scriptFiles lists the handwritten histories and those from generate_test.go.
var scriptFiles = []string{
	"testdata/accept.txt", "testdata/reject.txt", "testdata/generated_accept.txt",
	"testdata/generated_reject.txt",
}

func allScripts(t *testing.T) []script {
	var all []script
	for _, file := range scriptFiles {
		all = append(all, readScripts(t, file)...)
	}
	return all
}

// referenceAcceptsCollection reports whether porcupine finds a linearization. Operations of unknown outcome
// may never take effect, so it first tries without them. This spares porcupine from trying all
// orders of the unobserved appends.
func referenceAcceptsCollection(model string, ops []checker.Op) bool {
	known := slices.DeleteFunc(slices.Clone(ops), func(o checker.Op) bool { return o.Outcome == checker.Unknown })
	return porcupine.CheckOperations(referenceModel(model), porcupineOps(known)) ||
		porcupine.CheckOperations(referenceModel(model), porcupineOps(ops))
}

// loadOnlyKey returns the only key of a history.
func loadOnlyKey(t *testing.T, m *Object, h *checker.History) *keyHistory {
	var k *keyHistory
	_, err := check(h, "", checker.Options{}, m.validate, func(only *keyHistory) *violation {
		k = only
		return nil
	})
	require.NoError(t, err)
	k.limits = frontier.DefaultLimits
	return k
}

// TestScripts checks the verdict of each script in three ways: with Check, with the generic search
// alone, and with porcupine and independent models.
func TestScripts(t *testing.T) {
	t.Parallel()
	// byChain counts the scripts to which newChain applies, by model and by the value of reject.
	byChain := map[string]int{}
	for _, s := range allScripts(t) {
		name := fmt.Sprintf("%s %s", s.model, s.title)
		m := ByName(s.model)
		require.NotNil(t, m, name)
		require.Equal(t, !s.reject, referenceAcceptsCollection(s.model, s.h.Ops), name)
		r, err := m.Check(&s.h, "", asPrefix)
		require.NoError(t, err, name)
		key := loadOnlyKey(t, m, &s.h)
		model := map[string]Model[string]{"append": listModel(), "set": setModel(), "counter": counterModel()}[s.model]
		bySearch := key.searchCollection(model)
		require.Empty(t, key.Reasons, name)
		require.Equal(t, s.reject, bySearch != nil, name)
		if s.model != "counter" && newChain(key, model, s.model == "append") != nil {
			byChain[fmt.Sprint(s.model, " ", s.reject)]++
		}
		if !s.reject {
			require.Equal(t, checker.OK, r.Verdict, "%s: %q", name, r.Reasons)
			continue
		}
		require.Equal(t, checker.FAIL, r.Verdict, "%s: %q", name, r.Reasons)
		require.Len(t, r.Violations, 1, name)
		requireTrueCounterexamples(t, &s.h, r, checkAs(m, ""))
		v := r.Violations[0]
		for _, w := range s.words {
			require.Contains(t, v.Message, w, name)
		}
		if s.ops > 0 {
			require.Len(t, v.Ops, s.ops, "%s: %s", name, v.Message)
		}
	}
	t.Logf("decided by chain: %v", byChain)
	for _, which := range []string{"append false", "append true", "set false", "set true"} {
		require.Greater(t, byChain[which], 25, "by chain, %s to reject", which)
	}
}

// scriptsMin is the minimum number of valid histories, and of invalid histories, for each model.
// Both handwritten and generated ones count.
const scriptsMin = 60

// TestScriptCoverage checks that each model has at least scriptsMin scripts of each verdict, and
// that no history or title is duplicated.
func TestScriptCoverage(t *testing.T) {
	t.Parallel()
	count := map[string]int{}
	names := map[string]bool{}
	histories := map[string]string{}
	for _, s := range allScripts(t) {
		which := s.model + " to accept"
		if s.reject {
			which = s.model + " to reject"
		}
		count[which]++
		name := which + ": " + s.title
		require.NotEmpty(t, s.title)
		require.False(t, names[name], "%s: duplicate title", name)
		names[name] = true
		lines := strings.Split(asScript(s.h.Ops), "\n")
		slices.Sort(lines)
		history := s.model + strings.Join(lines, "\n")
		require.Empty(t, histories[history], "%s duplicates another history", name)
		histories[history] = name
	}
	t.Logf("%v", count)
	for _, m := range collections() {
		require.GreaterOrEqual(t, count[m.Name+" to accept"], scriptsMin, m.Name)
		require.GreaterOrEqual(t, count[m.Name+" to reject"], scriptsMin, m.Name)
	}
}
