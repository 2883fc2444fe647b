package checker

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// A script is one small history in a test file. It starts with "accept" or "reject" and a title,
// followed by one operation per line, with times in milliseconds:
//
//	c1 put x=7 10-20             c1 put x=7 10-? (unknown)    c1 put x=7 10-20 failed
//	c2 get x=7 10-20             c2 get x 10-20 (absent)
//	c1 delete x 10-20
//	c1 cas x 7>8 10-20           c1 cas x >8 10-20 (expects absent)
//	c1 cas x 7>8 saw 9 10-20     c1 cas x 7>8 saw 10-20
//	c1 cad x 7 10-20             c1 cad x 7 saw 9 10-20
//	c1 scan a-c a=1 b=2 10-20    c1 scan a-c limit 1 a=1 10-20
//
// A line "words …" gives text that the first violation's message must contain, and a line "ops N"
// gives the maximum size of its counterexample.
type script struct {
	title  string
	reject bool
	words  []string
	opsMax int
	h      *History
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
		switch words[0] {
		case "accept", "reject":
			all = append(all, script{title: strings.Join(words[1:], " "), reject: words[0] == "reject", h: &History{}})
			continue
		}
		s := &all[len(all)-1]
		switch words[0] {
		case "words":
			s.words = append(s.words, strings.Join(words[1:], " "))
		case "ops":
			s.opsMax, err = strconv.Atoi(words[1])
		default:
			var op Op
			op, err = parseOp(words)
			op.ID = len(s.h.Ops) + 1
			s.h.Ops = append(s.h.Ops, op)
		}
		require.NoErrorf(t, err, "%s:%d: %s", path, n+1, line)
	}
	return all
}

// parseOp parses the words of an operation: client, kind, arguments, interval and an optional
// "failed".
func parseOp(words []string) (op Op, err error) {
	op.Outcome = Ok
	if words[len(words)-1] == "failed" {
		op.Outcome = Failed
		words = words[:len(words)-1]
	}
	from, to, _ := strings.Cut(words[len(words)-1], "-")
	op.Invoke, err = parseMillis(from)
	if err != nil {
		return op, err
	}
	if to == "?" {
		op.Return = Never
		op.Outcome = Unknown
	} else if op.Return, err = parseMillis(to); err != nil {
		return op, err
	}
	op.Kind = OpKind(words[1])
	op.Client, err = strconv.Atoi(words[0][1:])
	if err != nil {
		return op, err
	}
	return op, parseArgs(&op, words[2:len(words)-1])
}

// parseArgs sets the arguments and the result of op, whose kind and outcome must already be set.
func parseArgs(op *Op, args []string) error {
	key, val, has := strings.Cut(args[0], "=")
	op.Key = key
	switch op.Kind {
	case Put:
		op.Value = val
	case Get:
		op.Found = has
		op.Read = val
	case Delete:
	case CAS:
		expect, written, _ := strings.Cut(args[1], ">")
		op.Value = written
		if expect != "" {
			op.Expect = &expect
		}
		parseSaw(op, args[2:])
	case CAD:
		op.Expect = &args[1]
		parseSaw(op, args[2:])
	case Scan:
		op.Key = ""
		op.Start, op.End, _ = strings.Cut(args[0], "-")
		args = args[1:]
		if len(args) > 0 && args[0] == "limit" {
			op.Limit, _ = strconv.Atoi(args[1])
			args = args[2:]
		}
		for _, a := range args {
			k, v, _ := strings.Cut(a, "=")
			op.Pairs = append(op.Pairs, KV{Key: k, Value: v})
		}
	default:
		return fmt.Errorf("unknown kind %q", op.Kind)
	}
	return nil
}

// parseSaw parses the optional "saw [VALUE]" that marks a cas or cad whose comparison failed.
func parseSaw(op *Op, args []string) {
	op.Swapped = len(args) == 0 && op.Outcome == Ok
	if len(args) > 1 {
		op.Found = true
		op.Read = args[1]
	}
}

func parseMillis(s string) (world.Time, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	return world.Time(n * 1e6), err
}

// goldenMin is the minimum number of valid histories, and of invalid histories.
const goldenMin = 60

// allScripts returns the scripts of all test files.
func allScripts(t *testing.T) []script {
	var all []script
	for _, file := range []string{"histories.txt", "accept.txt", "reject.txt"} {
		all = append(all, readScripts(t, "testdata/"+file)...)
	}
	return all
}

// TestScriptCoverage checks that there are enough scripts of each verdict, and that their titles are
// unique.
func TestScriptCoverage(t *testing.T) {
	t.Parallel()
	titles := map[string]bool{}
	kinds := map[bool]int{}
	for _, s := range allScripts(t) {
		require.False(t, titles[s.title], "duplicate title %q", s.title)
		titles[s.title] = true
		kinds[s.reject]++
	}
	require.GreaterOrEqual(t, kinds[false], goldenMin, "to accept")
	require.GreaterOrEqual(t, kinds[true], goldenMin, "to reject")
}

// TestScripts checks that every engine, and porcupine alone, returns the expected verdict for each
// script.
func TestScripts(t *testing.T) {
	t.Parallel()
	for _, s := range allScripts(t) {
		t.Run(s.title, func(t *testing.T) {
			for _, engine := range []Engine{Frontier, Porcupine} {
				require.Equal(t, !s.reject, engineAccepts(engine, s.h), "engine %s", engine)
			}
			if fast := Check(s.h, Options{Engine: Fast}); fast.Verdict == FAIL || !fast.Undecided {
				// the fast engine may be undecided
				require.Equal(t, s.reject, fast.Verdict == FAIL, "engine %s: %q", Fast, fast.Reasons)
			}
			r := Check(s.h, Options{})
			want := OK
			if s.reject {
				want = FAIL
			}
			require.Equal(t, want, r.Verdict, "reasons: %q", r.Reasons)
			require.Equal(t, !s.reject, oracleAccepts(s.h), "porcupine alone must agree")
			for _, w := range s.words {
				require.Contains(t, r.Violations[0].Message, w)
			}
			if s.opsMax > 0 {
				require.LessOrEqual(t, len(r.Violations[0].Ops), s.opsMax, "%v", r.Violations[0].Ops)
			}
			if s.reject && r.Violations[0].Check == checkLinear {
				require.Contains(t, string(r.Violations[0].Picture), "const data = ")
				require.Len(t, r.Violations[0].Notes, len(r.Violations[0].Ops))
			}
		})
	}
}
