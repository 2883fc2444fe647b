package formats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
)

// ignored is the meaning of an operation that the user declares irrelevant.
const ignored = "ignore"

// Ops maps the names of operations in a file to names in the table, or to "ignore". It also maps
// words for the type of an event to invoke, ok, fail or info.
type Ops map[string]string

// ParseOps parses a list such as publish=append,0=get.
func ParseOps(text string) (Ops, error) {
	if text == "" {
		return nil, nil
	}
	ops := Ops{}
	for pair := range strings.SplitSeq(text, ",") {
		name, means, _ := strings.Cut(pair, "=")
		if name == "" || verbs[means] == "" && endings[means] == "" && !slices.Contains(controls, means) && means != ignored && means != txnCall {
			return nil, fmt.Errorf("%q: want a name in the file and its meaning, such as publish=append; the meanings are %s", pair, opNames())
		}
		ops[strings.TrimPrefix(name, ":")] = means
	}
	return ops, nil
}

func opNames() string { return ignored + ", " + strings.Join(slices.Sorted(maps.Keys(verbs)), ", ") }

// word returns the name in the tables of an operation or of a type of events, after -ops. A name that
// is in no table is returned as the file spells it, and the result is "" if v is no name.
func (r *reader) word(v *value) string {
	if v == nil || !v.named() {
		return ""
	}
	word, known := r.words[v.text]
	if !known {
		word = strings.Clone(strings.TrimPrefix(v.text, ":"))
		if means := cmp.Or(r.Ops[word], r.Ops[plainWord(v)]); means != "" {
			word = means
		} else if plain := plainWord(v); verbs[plain] != "" || endings[plain] != "" || plain == txnCall {
			word = strings.Clone(plain)
		}
		r.words[strings.Clone(v.text)] = word
	}
	return word
}

// refuseOps refuses a file with operations that are not in the table, or returns nil.
func (f *File) refuseOps() error {
	var names, mapped, dropped []string
	var first *call
	for i := range f.calls {
		c := &f.calls[i]
		if c.kind() != "" || c.f == txnCall || c.ops != nil || c.in.steps() || slices.Contains(controls, c.f) {
			continue
		}
		if first == nil {
			first = c
		}
		if !slices.Contains(names, c.f) && len(names) < uncheckedMax {
			names = append(names, c.f)
		}
	}
	if first == nil {
		return nil
	}
	slices.Sort(names)
	for _, name := range names {
		mapped, dropped = append(mapped, "-ops="+name+"="+f.propose(name)), append(dropped, "-ops="+name+"=ignore")
	}
	return &NotUnderstoodError{f.at(first, fmt.Errorf("unknown operation, with the argument %.60s and the result %.60s\n"+
		"if these meanings are right: %s\nif the operations do not matter: %s\nthe meanings of -ops are %s",
		first.in, first.out, f.command(mapped...), f.command(dropped...), opNames())).Error()}
}

// propose returns a likely meaning of an operation, from its arguments and results. The proposal
// only appears in a message: the user has to confirm it.
func (f *File) propose(name string) string {
	written, heads := map[string]bool{}, map[int]string{}
	var args, results []*value
	var returns, lists, advances, fresh bool
	for i := range f.calls {
		switch c := &f.calls[i]; {
		case !c.in.empty():
			if c.f == name {
				args, fresh = append(args, c.in), fresh || !written[c.in.text] || !c.in.named()
			}
			written[c.in.text] = true
		case len(c.out.items) > 0: // reads of a list start alike, while polls of a stream advance
			head, seen := heads[c.client]
			advances = advances || seen && head != c.out.items[0].String()
			heads[c.client], lists, returns = c.out.items[0].String(), true, returns || c.f == name
		case !c.out.empty():
			results, returns = append(results, c.out), returns || c.f == name
		}
	}
	extends := func(result *value) bool {
		return !written[result.text] && slices.ContainsFunc(args[:min(len(args), 100)], func(arg *value) bool {
			return arg.kind == kindString && strings.LastIndex(result.text, arg.text) > 0 && strings.HasSuffix(result.text, arg.text)
		})
	}
	switch {
	case args == nil && advances:
		return string(checker.Poll)
	case args == nil && (returns || results == nil), args != nil && f.whole && !fresh: // the value field may hold the result
		return string(checker.Get)
	case args == nil:
		return string(checker.Delete)
	case advances:
		return string(checker.Send)
	case args[0].pair():
		return string(checker.CAS)
	case lists || slices.ContainsFunc(results, extends):
		return string(checker.Append)
	}
	return string(checker.Put)
}
