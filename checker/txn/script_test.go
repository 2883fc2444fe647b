package txn

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// A script is one small history in a test file. It starts with "lists" or "registers", its
// strongest levels ("none" for no level, "a and b" for two), a colon and a title. Each following
// line is a transaction: its client, its interval, its outcome unless that is ok, and its
// operations.
//
//	c1 10-20 x+1 y=1,2 z=      appended (or wrote) 1 to x, read [1 2] in y and nothing in z
//	c1 10-20 unknown x+1 y?    the result of the read of y is unknown
//	c1 10-? x+1                never returned, so its outcome is unknown
//
// Lines "name …" and "words …" give the expected names and messages of the violations of strict
// serializability.
type script struct {
	title string
	holds []Level
	words []string
	names []string
	h     *History
}

// readScripts parses a file in the format described at [script].
func readScripts(t *testing.T, path string) []script {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	var all []script
	for n, line := range strings.Split(string(data), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if words[0] == "lists" || words[0] == "registers" {
			head, title, _ := strings.Cut(line, ": ")
			s := script{title: title, h: &History{Lists: words[0] == "lists"}}
			for _, name := range strings.Fields(head)[1:] {
				if name == "none" || name == "and" {
					continue
				}
				l, err := ParseLevel(name)
				require.NoErrorf(t, err, "%s:%d: %s", path, n+1, name)
				s.holds = append(s.holds, l)
			}
			all = append(all, s)
			continue
		}
		s := &all[len(all)-1]
		switch words[0] {
		case "words":
			s.words = append(s.words, strings.Join(words[1:], " "))
		case "name":
			s.names = append(s.names, strings.Join(words[1:], " "))
		default:
			txn, err := parseTxn(words, s.h.Lists)
			require.NoErrorf(t, err, "%s:%d: %s", path, n+1, line)
			txn.Line = n + 1
			txn.Index = -1
			s.h.Txns = append(s.h.Txns, txn)
		}
	}
	return all
}

// parseTxn parses the words of a transaction. "+" is an append if lists is true, and a write
// otherwise.
func parseTxn(words []string, lists bool) (Txn, error) {
	from, to, _ := strings.Cut(words[1], "-")
	t := Txn{Client: strings.TrimPrefix(words[0], "c"), Outcome: checker.Ok, Return: checker.Never}
	var err error
	t.Invoke, err = parseMillis(from)
	if err != nil {
		return t, err
	}
	if to == "?" {
		t.Outcome = checker.Unknown
	} else if t.Return, err = parseMillis(to); err != nil {
		return t, err
	}
	for _, w := range words[2:] {
		i := strings.IndexAny(w, "+=?")
		switch {
		case slices.Contains(checker.Outcomes[:], checker.Outcome(w)):
			t.Outcome = checker.Outcome(w)
		case i < 0:
			return t, fmt.Errorf("invalid operation %q", w)
		case w[i] == '+' && lists:
			t.Ops = append(t.Ops, Op{Kind: Append, Key: w[:i], Value: w[i+1:]})
		case w[i] == '+':
			t.Ops = append(t.Ops, Op{Kind: Write, Key: w[:i], Value: w[i+1:]})
		case w[i] == '?' || w[i+1:] == "":
			t.Ops = append(t.Ops, Op{Key: w[:i], Known: w[i] == '='})
		default:
			t.Ops = append(t.Ops, Op{Key: w[:i], Known: true, Saw: strings.Split(w[i+1:], ",")})
		}
	}
	return t, nil
}

func parseMillis(s string) (world.Time, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	return world.Time(n * 1e6), err
}

// allScripts returns the scripts of all test files.
func allScripts(t *testing.T) []script {
	return append(readScripts(t, "testdata/known.txt"), readScripts(t, "testdata/generated.txt")...)
}

// goldenMin is the minimum number of valid histories, and of invalid histories, for each level.
const goldenMin = 60

// TestScriptCoverage checks that each level has enough scripts of each verdict, and that their
// titles are unique.
func TestScriptCoverage(t *testing.T) {
	t.Parallel()
	titles := map[string]bool{}
	var accepted, rejected [levels]int
	for _, s := range allScripts(t) {
		require.False(t, titles[s.title], "duplicate title %q", s.title)
		titles[s.title] = true
		for l := range levels {
			if s.has(l) {
				accepted[l]++
			} else {
				rejected[l]++
			}
		}
	}
	for l := range levels {
		require.GreaterOrEqual(t, accepted[l], goldenMin, "to accept as %s", l)
		require.GreaterOrEqual(t, rejected[l], goldenMin, "to reject as %s", l)
	}
}

// has reports whether the history is expected to satisfy level l.
func (s *script) has(l Level) bool {
	return slices.ContainsFunc(s.holds, func(h Level) bool { return h.Implies(l) })
}

// TestScripts checks that the checker finds the listed levels of each script, regardless of the
// required level, and that the oracle agrees.
func TestScripts(t *testing.T) {
	t.Parallel()
	for _, s := range allScripts(t) {
		t.Run(s.title, func(t *testing.T) {
			for l := range levels {
				r := Check(s.h, Options{Level: l})
				require.Equal(t, s.holds, r.Holds)
				want := checker.FAIL
				if s.has(l) {
					want = checker.OK
				}
				require.Equal(t, want, r.Verdict, "as %s: %q", l, r.Reasons)
				require.Equal(t, s.has(l), oracle(withOracleKeys(s.h), l), "oracle at %s", l)
				require.Equal(t, want == checker.FAIL, len(r.Violations) > 0)
			}
			r := Check(s.h, Options{})
			for i, name := range s.names {
				require.Equal(t, name, r.Violations[i].Check)
			}
			for i, words := range s.words {
				require.Equal(t, words, r.Violations[i].Message)
			}
		})
	}
}
