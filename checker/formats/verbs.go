package formats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/objects"
)

// opKindsByName maps operation names, in lower case and without _ and -, to their kinds. Add is used by
// both sets and counters.
var opKindsByName = map[string]checker.OpKind{
	"read": checker.Get, "get": checker.Get, "r": checker.Get,
	"write": checker.Put, "put": checker.Put, "set": checker.Put, "w": checker.Put,
	"delete": checker.Delete, "del": checker.Delete,
	"cas": checker.CAS, "compareandswap": checker.CAS, "compareandset": checker.CAS,
	"scan": checker.Scan, "compact": checker.Compact, "append": checker.Append, "add": checker.Add, "remove": checker.Remove,
	"increment": checker.Increment, "inc": checker.Increment, "incr": checker.Increment,
	"acquire": checker.Acquire, "lock": checker.Acquire, fencedLock: checker.Acquire, "release": checker.Release, "unlock": checker.Release,
	"enqueue": checker.Enqueue, "dequeue": checker.Dequeue, "drain": checker.Drain, "push": checker.Push, "pop": checker.Pop,
	"transfer":  checker.Transfer,
	"broadcast": checker.Add, "generate": checker.Generate, "nextid": checker.Generate, "uniqueid": checker.Generate,
	"send": checker.Send, "produce": checker.Send, "publish": checker.Send,
	"poll": checker.Poll, "consume": checker.Poll, "fetch": checker.Poll,
}

// streamControlOps are the operations that change which records a consumer of a stream polls.
var streamControlOps = []string{"assign", "subscribe", "crash", "seek", "debug-topic-partitions"}

// outcomeWords maps words for the type of an event or the outcome of an operation to the four types.
var outcomeWords = map[string]string{
	typeInvoke: typeInvoke, "invocation": typeInvoke, "invoked": typeInvoke, "call": typeInvoke,
	typeOK: typeOK, "response": typeOK, "success": typeOK, "succeeded": typeOK, "successful": typeOK, "done": typeOK,
	"complete": typeOK, "completed": typeOK, "committed": typeOK, "found": typeOK, "notfound": typeOK, "return": typeOK,
	typeFail: typeFail, "failed": typeFail, "failure": typeFail,
	typeInfo: typeInfo, "unknown": typeInfo, "error": typeInfo, "timeout": typeInfo, "indeterminate": typeInfo,
	"timedout": typeInfo, "aborted": typeInfo, "canceled": typeInfo, "cancelled": typeInfo, "unavailable": typeInfo,
	"refused": typeInfo, "rejected": typeInfo, "lost": typeInfo, "err": typeInfo,
}

// eventWords lists the words that denote an event type even if they appear in the operation name
// field.
var eventWords = []string{typeInvoke, "invocation", "call", typeOK, "response", "return", typeFail, typeInfo}

// completionTypeOf returns the event type for the outcome of a whole operation, which may be an HTTP status.
// It returns "" for an unknown outcome.
func completionTypeOf(word string) string {
	switch {
	case len(word) != 3 || word < "100" || word > "599":
		return outcomeWords[word]
	case word < "400":
		return typeOK
	}
	return typeInfo
}

// punctuationRemover removes the punctuation that is insignificant in names.
var punctuationRemover = strings.NewReplacer("_", "", "-", "", "?", "", " ", "", ":", "")

// plainWord returns the text of a scalar in lower case and without punctuation.
func plainWord(v *value) string { return punctuationRemover.Replace(strings.ToLower(v.text)) }

func (c *call) kind() checker.OpKind { return opKindsByName[c.f] }

// needsArgument reports whether the operation is meaningless without an argument.
func (c *call) needsArgument() bool { return slices.Contains(argumentKinds, c.kind()) }

// observerKinds are the operations that have a result and no argument.
var observerKinds = []checker.OpKind{checker.Get, checker.Dequeue, checker.Pop, checker.Drain}

var argumentKinds = []checker.OpKind{checker.Put, checker.CAS, checker.Append, checker.Add, checker.Remove,
	checker.Increment, checker.Enqueue, checker.Push, checker.Transfer, checker.Send}

// jepsenNames maps an operation kind to its name in Jepsen's files, if the two differ.
var jepsenNames = map[checker.OpKind]string{checker.Get: "read", checker.Put: "write", checker.Increment: "add"}

// formatOpKinds lists operations by their names in Jepsen's files.
func formatOpKinds(kinds []checker.OpKind) string {
	return strings.Replace(joinNames(kinds, func(k checker.OpKind) string { return ":" + cmp.Or(jepsenNames[k], string(k)) }), ", :cad", "", 1)
}

// joinNames joins the names of items with commas.
func joinNames[T any](items []T, name func(T) string) string {
	return strings.Join(strings.Fields(formatList("", items, "", name)), ", ")
}

// unsupportedError returns the error for an operation that the model does not support.
func (cv *converter) unsupportedError(c *call, kind checker.OpKind) error {
	also := ""
	if other := modelNameOf(kind); other != "" {
		also = "; model " + other + " supports it"
	}
	return &NotUnderstoodError{fmt.Sprintf("unsupported by model %s: want one of %s%s; valid for -model: %s\nto ignore it: %s",
		cv.model.Name, formatOpKinds(cv.model.kinds), also, ModelNames(), cv.f.command("-ops="+c.f+"=ignore"))}
}

// modelNameOf returns the name of the model that an operation kind identifies, or "". The operations
// of lists, sets and counters identify no model, because other models use the same names.
func modelNameOf(kind checker.OpKind) string {
	for i := range objects.All {
		if kind != checker.Get && !objects.All[i].IsCollection() && slices.Contains(objects.All[i].Kinds, kind) {
			return objects.All[i].Name
		}
	}
	return ""
}

// inferModelName infers the name of the model from the operation names. It returns "" for
// registers. Two operation names are ambiguous, and the type of the read results resolves them:
// "append" selects the list model if reads return lists and the string model otherwise, and "add"
// selects the counter model if reads return numbers and the set model otherwise.
func (f *File) inferModelName() string {
	if f.ops != nil {
		return cmp.Or(objects.For(f.ops), &objects.Object{}).Name
	}
	did := map[checker.OpKind]bool{}
	lists, numbers := false, false
	for i := range f.calls {
		c := &f.calls[i]
		if c.in.isStreamOps() {
			return "stream"
		}
		kind, saw := c.kind(), c.out
		if !did[kind] && modelNameOf(kind) != "" {
			return modelNameOf(kind)
		}
		if did[kind] = true; c.key == nil && c.in.isPair() && saw.isPair() {
			saw = saw.item(1)
		}
		if kind == checker.Get && c.outcome == checker.Ok {
			lists, numbers = lists || saw.kind == kindList, numbers || saw.isName()
		}
		lists = lists || kind == checker.Append && c.in.kind == kindAtom // only a list can hold a number
	}
	switch {
	case f.txns.usesLists(), did[checker.Append] && lists:
		return "append"
	case did[checker.Append]:
		return kv
	case did[checker.Increment], did[checker.Add] && numbers:
		return "counter"
	case did[checker.Add], did[checker.Remove]:
		return "set"
	}
	return ""
}

// ignored is the meaning of an operation that the user declares irrelevant.
const ignored = "ignore"

// Ops maps the operation names in a file to names in opKindsByName, or to "ignore". It also maps
// nonstandard event types to invoke, ok, fail or info.
type Ops map[string]string

// ParseOps parses a list such as publish=append,0=get.
func ParseOps(text string) (Ops, error) {
	ops := Ops{}
	for pair := range strings.FieldsFuncSeq(text, isComma) {
		name, means, _ := strings.Cut(pair, "=")
		if name == "" || opKindsByName[means] == "" && outcomeWords[means] == "" && !slices.Contains(streamControlOps, means) && means != ignored && means != txnCall {
			return nil, fmt.Errorf("invalid pair %q: want NAME=MEANING, such as publish=append (valid meanings: %s)", pair, opNames())
		}
		ops[strings.TrimPrefix(name, ":")] = means
	}
	return ops, nil
}

func isComma(r rune) bool { return r == ',' }

func opNames() string {
	return ignored + ", " + strings.Join(slices.Sorted(maps.Keys(opKindsByName)), ", ")
}

// canonicalName returns the canonical name of an operation or event type, taking -ops into account. An
// unknown name is returned as the file spells it. The result is "" if v is not a name.
func (r *reader) canonicalName(v *value) string {
	if v == nil || !v.isName() {
		return ""
	}
	word, known := r.wordCache[v.text]
	if !known {
		word = strings.Clone(strings.TrimPrefix(v.text, ":"))
		if means := cmp.Or(r.Ops[word], r.Ops[plainWord(v)]); means != "" {
			word = means
		} else if plain := plainWord(v); opKindsByName[plain] != "" || outcomeWords[plain] != "" || plain == txnCall {
			word = strings.Clone(plain)
		}
		r.wordCache[strings.Clone(v.text)] = word
	}
	return word
}

// rejectUnknownOps returns an error if the file has operations that are not in the table.
func (f *File) rejectUnknownOps() error {
	var first *call
	var mapped, dropped []string
	for i := range f.calls {
		c := &f.calls[i]
		known := c.kind() != "" || c.f == txnCall || c.ops != nil || c.in.isStreamOps() || slices.Contains(streamControlOps, c.f)
		if !known && len(dropped) < uncheckedMax && !slices.Contains(dropped, "-ops="+c.f+"=ignore") {
			first, mapped, dropped = cmp.Or(first, c), append(mapped, "-ops="+c.f+"="+string(f.guessOpKind(c.f))), append(dropped, "-ops="+c.f+"=ignore")
		}
	}
	if first == nil {
		return nil
	}
	slices.Sort(mapped)
	return f.wrapCallError(first, &NotUnderstoodError{fmt.Sprintf("unknown operation, with the argument %.60s and the result %.60s\n"+
		"if the suggested mapping is correct: %s\nto ignore these operations: %s\nvalid meanings for -ops: %s",
		first.in, first.out, f.command(mapped...), f.command(dropped...), opNames())})
}

// guessOpKind returns a likely meaning of an operation, from its arguments and results. The proposal
// only appears in a message: the user has to confirm it.
func (f *File) guessOpKind(name string) checker.OpKind {
	const sample = 100 // arguments that are compared with each result
	written, heads := map[string]bool{}, map[int32]string{}
	var args []*value
	var returns, others, appends, advances, fresh bool
	for i := range f.calls {
		c := &f.calls[i]
		switch {
		case !c.in.isEmpty():
			if c.f == name && len(args) < sample {
				args, fresh = append(args, c.in), fresh || !written[c.in.text] || !c.in.isName()
			}
			written[c.in.text] = true
		case len(c.out.items) > 0: // reads of a list start alike, while polls of a stream advance
			head := c.out.items[0].String()
			advances = advances || cmp.Or(heads[c.client], head) != head
			heads[c.client], appends, returns = head, true, returns || c.f == name
		case !c.out.isEmpty():
			extends := func(arg *value) bool { return arg.kind == kindString && strings.HasSuffix(c.out.text, arg.text) }
			others, returns, appends = true, returns || c.f == name, appends || !written[c.out.text] && slices.ContainsFunc(args, extends)
		}
	}
	switch {
	case advances:
		return map[bool]checker.OpKind{true: checker.Poll, false: checker.Send}[args == nil]
	// the value field may hold the result
	case args == nil && (returns || !others), args != nil && f.wholeOps && !fresh:
		return checker.Get
	case args == nil:
		return checker.Delete
	case args[0].isPair():
		return checker.CAS
	case appends:
		return checker.Append
	}
	return checker.Put
}
