package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/objects"
)

// verbs are the words for operations, in small letters without _ and -, and what they mean. Add is what sets and
// counters have.
var verbs = map[string]checker.OpKind{
	"read": checker.Get, "get": checker.Get, "r": checker.Get,
	"write": checker.Put, "put": checker.Put, "set": checker.Put, "w": checker.Put,
	"delete": checker.Delete, "del": checker.Delete,
	"cas": checker.CAS, "compareandswap": checker.CAS, "compareandset": checker.CAS,
	"scan": checker.Scan, "append": checker.Append, "add": checker.Add, "remove": checker.Remove,
	"increment": checker.Increment, "inc": checker.Increment, "incr": checker.Increment,
	"acquire": checker.Acquire, "lock": checker.Acquire, "release": checker.Release, "unlock": checker.Release,
	"enqueue": checker.Enqueue, "dequeue": checker.Dequeue, "drain": checker.Drain, "push": checker.Push, "pop": checker.Pop,
	"transfer":  checker.Transfer,
	"broadcast": checker.Add, "generate": checker.Generate, "nextid": checker.Generate, "uniqueid": checker.Generate,
	"send": checker.Send, "produce": checker.Send, "publish": checker.Send,
	"poll": checker.Poll, "consume": checker.Poll, "fetch": checker.Poll,
}

// controls are the operations that change which records a consumer of a stream polls.
var controls = []string{"assign", "subscribe", "crash", "seek", "debug-topic-partitions"}

// endings maps words for the type of an event or the outcome of an operation to the four types.
var endings = map[string]string{
	invoked: invoked, "invocation": invoked, "invoked": invoked, "call": invoked,
	wasOk: wasOk, "response": wasOk, "success": wasOk, "succeeded": wasOk, "successful": wasOk, "done": wasOk,
	"complete": wasOk, "completed": wasOk, "committed": wasOk, "found": wasOk, "notfound": wasOk, "return": wasOk,
	failed: failed, "failed": failed, "failure": failed,
	unsure: unsure, "unknown": unsure, "error": unsure, "timeout": unsure, "indeterminate": unsure,
	"timedout": unsure, "aborted": unsure, "canceled": unsure, "cancelled": unsure, "unavailable": unsure,
	"refused": unsure, "rejected": unsure, "lost": unsure, "err": unsure,
}

// eventWords are the endings that are the type of an event even in a field for the operation's name.
var eventWords = []string{invoked, "invocation", "call", wasOk, "response", "return", failed, unsure}

// ending returns the type for the outcome of a whole operation, which may be an HTTP status, or "".
func ending(word string) string {
	switch {
	case len(word) != 3 || word < "100" || word > "599":
		return endings[word]
	case word < "400":
		return wasOk
	}
	return unsure
}

// marks removes the characters that do not distinguish names.
var marks = strings.NewReplacer("_", "", "-", "", "?", "", " ", "")

// plainWord returns a keyword or a string in lower case and without marks, or "".
func plainWord(v *value) string {
	name, _ := v.name()
	return marks.Replace(strings.ToLower(name))
}

// verbOf returns the name of a step of a transaction or a stream, as verbs spells it.
func verbOf(v *value) string { return plainWord(v) }

func (c *call) kind() checker.OpKind { return verbs[c.f] }

// needsArgument reports whether the operation is meaningless without an argument.
func (c *call) needsArgument() bool { return slices.Contains(withArgument, c.kind()) }

var withArgument = []checker.OpKind{checker.Put, checker.CAS, checker.Append, checker.Add, checker.Remove,
	checker.Increment, checker.Enqueue, checker.Push, checker.Transfer, checker.Send}

// wanted lists operations by their names in Jepsen's files.
func wanted(kinds []checker.OpKind) string {
	var names []string
	for _, k := range kinds {
		if name := map[checker.OpKind]string{checker.Get: "read", checker.Put: "write", checker.Increment: "add"}[k]; k != checker.CAD {
			names = append(names, ":"+cmp.Or(name, string(k)))
		}
	}
	return strings.Join(names, ", ")
}

// notOf refuses an operation that a model does not have.
func (r *convert) notOf(c *call) error {
	also := ""
	if other := ofObject(c.kind()); other != "" {
		also = "; model " + other + " has it"
	}
	return &NotUnderstoodError{fmt.Sprintf("it is no operation of model %s: want one of %s%s; -model= takes %s\nif it does not matter: %s",
		r.of.Name, wanted(r.of.kinds), also, ModelNames(), r.f.command("-ops="+c.f+"=ignore"))}
}

// ofObject is the model that has an operation which is done to nothing else, or "". Words for changes of lists, sets and
// counters are used for others as well.
func ofObject(kind checker.OpKind) string {
	for i := range objects.All {
		if kind != checker.Get && !objects.All[i].Collection() && slices.Contains(objects.All[i].Kinds, kind) {
			return objects.All[i].Name
		}
	}
	return ""
}

// objects names the model of the objects that a file seems to be about; "" is registers. Elements of a list and bytes of
// a string are both appended, and both elements and amounts are added: reads tell which.
func (f *File) objects() string {
	if f.model == nil {
		name := f.findObjects()
		f.model = &name
	}
	return *f.model
}

func (f *File) findObjects() string {
	if f.ops != nil {
		if o := objects.For(f.ops); o != nil {
			return o.Name
		}
		return ""
	}
	did := map[checker.OpKind]bool{}
	lists, numbers, small := false, false, false
	for i := range f.calls {
		c := &f.calls[i]
		kind, saw := c.kind(), c.found()
		if c.in.smalls() {
			small = true
			f, _ := c.in.items[0].items[0].name()
			if kind = verbs[f]; c.outcome == checker.Ok && c.out.smalls() {
				saw = c.out.items[0].read()
			}
		}
		if c.in.steps() {
			return "stream"
		}
		if !did[kind] {
			if did[kind] = true; ofObject(kind) != "" {
				return ofObject(kind)
			}
		}
		_, whole := saw.number()
		lists, numbers = lists || saw.kind == kindList, numbers || whole || saw.kind == kindAtom
	}
	switch {
	case small && did[checker.Put]:
		return ""
	case small && (lists || did[checker.Append]), did[checker.Append] && lists:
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

// found is what a read returned, without its key; nothing if it did not.
func (c *call) found() *value {
	switch {
	case c.kind() != checker.Get || c.outcome != checker.Ok:
		return nothing
	case c.key == nil && c.in.pair() && c.out.pair():
		return &c.out.items[1]
	}
	return c.out
}
