package formats

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/testutil"
	"ordeal/world"
)

var mutatedHistories = flag.Int("misread", testutil.Seeds(500, 20_000),
	"number of valid histories to check with renamed, dropped and added fields")

// validHistory returns a linearizable history of a few registers, in which each operation takes
// effect at its invocation.
func validHistory(r *rand.Rand) *checker.History {
	h := &checker.History{}
	held := map[string]string{}
	for i := range 4 + r.IntN(12) {
		at := world.Time(100 * (i + 1))
		o := checker.Op{
			ID:      i + 1,
			Client:  r.IntN(3),
			Key:     string(rune('a' + r.IntN(3))),
			Invoke:  at,
			Return:  at + 50,
			Outcome: checker.Ok,
		}
		now, some := held[o.Key]
		switch r.IntN(6) {
		case 0, 1:
			o.Kind = checker.Put
			o.Value = fmt.Sprint("v", i)
			held[o.Key] = o.Value
		case 2:
			o.Kind = checker.CAS
			o.Value = fmt.Sprint("v", i)
			o.Expect = &now
			if !some {
				o.Expect = nil
			}
			o.Swapped = true
			held[o.Key] = o.Value
		default:
			o.Kind = checker.Get
			o.Found = some
			o.Read = now
		}
		h.Ops = append(h.Ops, o)
	}
	return h
}

// jsonLine is a JSON object with ordered fields.
type jsonLine []struct {
	name string
	v    any
}

func (l *jsonLine) add(name string, v any) {
	*l = append(*l, struct {
		name string
		v    any
	}{name: name, v: v})
}

func (l jsonLine) String() string {
	var all []string
	for _, f := range l {
		text, _ := json.Marshal(f.v) // strings and numbers
		all = append(all, fmt.Sprintf("%q:%s", f.name, text))
	}
	return "{" + strings.Join(all, ",") + "}\n"
}

// layouts render a history in the layouts that other tools use.
var layouts = []func(h *checker.History) []jsonLine{
	func(h *checker.History) (all []jsonLine) { // events
		for i := range h.Ops {
			o := &h.Ops[i]
			for _, typ := range []string{typeInvoke, typeOK} {
				l := jsonLine{}
				l.add("process", o.Client)
				l.add("type", typ)
				l.add("f",
					map[checker.OpKind]string{checker.Get: "read", checker.Put: "write", checker.CAS: "cas"}[o.Kind])
				l.add("key", o.Key)
				switch {
				case o.Kind == checker.CAS:
					l.add("value", []any{o.Expect, o.Value})
				case o.Kind == checker.Put:
					l.add("value", o.Value)
				case o.Found && typ == typeOK:
					l.add("value", o.Read)
				default:
					l.add("value", nil)
				}
				l.add("time", map[string]world.Time{typeInvoke: o.Invoke, typeOK: o.Return}[typ])
				all = append(all, l)
			}
		}
		return all
	},
	func(h *checker.History) (all []jsonLine) { // whole operations
		for i := range h.Ops {
			o := &h.Ops[i]
			l := jsonLine{}
			l.add("client", o.Client)
			l.add("op", o.Kind)
			l.add("key", o.Key)
			switch {
			case o.Kind == checker.CAS:
				l.add("old", o.Expect)
				l.add("new", o.Value)
			case o.Kind == checker.Put:
				l.add("value", o.Value)
			case o.Found:
				l.add("value", o.Read)
			default:
				l.add("value", nil)
			}
			l.add("call", o.Invoke)
			l.add("return", o.Return)
			l.add("status", "ok")
			all = append(all, l)
		}
		return all
	},
	func(h *checker.History) (all []jsonLine) { // Ordeal's format
		var b bytes.Buffer
		_ = checker.WriteJSONL(&b, h) // writing to a buffer cannot fail
		for text := range strings.Lines(b.String()) {
			dec := json.NewDecoder(strings.NewReader(text))
			l := jsonLine{}
			_, _ = dec.Token()
			for dec.More() {
				name, _ := dec.Token()
				var v any
				_ = dec.Decode(&v)
				l.add(name.(string), v)
			}
			all = append(all, l)
		}
		return all
	},
}

// unknownNames are nonstandard field names. Added fields use only the first addedNames entries,
// which have no meaning in fieldTable.
var unknownNames = []string{
	"account", "object_id", "what", "x", "extra", "who", "tx", "mode", "shard", "flag",
	"result", "state", "seen", "ts", "got", "v",
}

const addedNames = 10

// mutateFields renames or drops a field, and may add another. It only renames in cases where a drop
// is undetectable: Ordeal's format omits empty fields, and without keys all registers appear to be
// one.
//
// It also returns the entries of -fields that describe the changes correctly.
func mutateFields(r *rand.Rand, all []jsonLine, ours bool) (what string, correctFlags []string) {
	l := all[r.IntN(len(all))]
	name := l[r.IntN(len(l))].name
	other := unknownNames[r.IntN(len(unknownNames))]
	one := r.IntN(len(all))
	act := []string{"rename", "drop", "drop one", "rename"}[r.IntN(4)]
	if ours || name == "key" && act == "drop" {
		act = "rename"
	}
	added := unknownNames[r.IntN(addedNames)]
	for i := range all {
		l := &all[i]
		for at := range *l {
			switch {
			case (*l)[at].name != name:
				continue
			case act == "rename":
				(*l)[at].name = other
			case act == "drop" || i == one:
				*l = slices.Delete(slices.Clone(*l), at, at+1)
			}
			break
		}
		if one%2 == 0 && added != other {
			l.add(added, []any{i, i / 2 % 2, "ok", fmt.Sprint("v", i)}[one/2%4])
		}
	}
	if added != other {
		correctFlags = append(correctFlags, "ignore="+added)
	}
	if act == "rename" {
		correctFlags = append(correctFlags, fieldTable[fieldOf(name).field].name+"="+other)
	}
	return fmt.Sprintf("%s %s (%s, line %d)\n", act, name, other, one+1), correctFlags
}

var printedFields = regexp.MustCompile(`ordeal check -fields=(\S+) '`)

// checkWithSuggestedFlags checks a history and reruns the check with each suggested command whose flags are
// correct. It returns "" if the history is still rejected.
func checkWithSuggestedFlags(
	t *testing.T, text, fields string, correctFlags []string,
) (_ checker.Verdict, output string) {
	t.Helper()
	c := userCase{files: []string{"the file"}, texts: map[string]string{"the file": text}}
	if fields != "" {
		c.args = "-fields=" + fields
	}
	verdict, output := c.check(t)
	if strings.Contains(output, "is not understood") {
		require.Contains(t, output, "to ignore it: ordeal check -fields=")
	}
	for _, m := range printedFields.FindAllStringSubmatch(output, -1) {
		entries := strings.Split(m[1], ",")
		isFalse := func(entry string) bool { return !slices.Contains(correctFlags, entry) }
		if len(m[1]) > len(fields) && len(entries) <= len(correctFlags) && !slices.ContainsFunc(entries, isFalse) {
			return checkWithSuggestedFlags(t, text, m[1], correctFlags)
		}
	}
	return checker.Verdict(strings.TrimPrefix(verdict, "refused")), output
}

// TestMutatedFieldsNeverFail checks that a renamed, missing or unrelated field never causes a
// FAIL for a valid history. Dropping all keys is excluded because it is undetectable.
func TestMutatedFieldsNeverFail(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(9, 9))
	verdicts := map[checker.Verdict]int{}
	for range *mutatedHistories {
		h := validHistory(r)
		shape := r.IntN(len(layouts))
		lines := layouts[shape](h)
		what, correctFlags := mutateFields(r, lines, shape == 2)
		text := ""
		for _, l := range lines {
			text += l.String()
		}
		verdict, output := checkWithSuggestedFlags(t, text, "", correctFlags)
		require.NotEqual(t, checker.FAIL, verdict, "%s%s%s", what, text, output)
		verdicts[verdict]++
	}
	t.Log(verdicts)
	require.Greater(t, verdicts[checker.OK], *mutatedHistories/5)
}
