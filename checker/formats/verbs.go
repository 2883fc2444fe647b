package formats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"ordeal/checker"
)

// opKindsByName maps operation names, in lower case and without _ and -, to their kinds. Add is
// used by both sets and counters.
var opKindsByName = withExistenceOps(map[string]checker.OpKind{
	"read":           checker.Get,
	"get":            checker.Get,
	"r":              checker.Get,
	"write":          checker.Put,
	"put":            checker.Put,
	"set":            checker.Put,
	"w":              checker.Put,
	"delete":         checker.Delete,
	"del":            checker.Delete,
	"cas":            checker.CAS,
	"compareandswap": checker.CAS,
	"compareandset":  checker.CAS,
	"scan":           checker.Scan,
	"compact":        checker.Compact,
	"append":         checker.Append,
	"add":            checker.Add,
	"remove":         checker.Remove,
	"increment":      checker.Increment,
	"inc":            checker.Increment,
	"incr":           checker.Increment,
	"incrby":         checker.Increment,
	"decrement":      checker.Increment,
	"dec":            checker.Increment,
	"decr":           checker.Increment,
	"decrby":         checker.Increment,
	"subtract":       checker.Increment,
	"sub":            checker.Increment,
	"acquire":        checker.Acquire,
	"lock":           checker.Acquire,
	fencedLock:       checker.Acquire,
	"release":        checker.Release,
	"unlock":         checker.Release,
	"enqueue":        checker.Enqueue,
	"dequeue":        checker.Dequeue,
	"drain":          checker.Drain,
	"push":           checker.Push,
	"pop":            checker.Pop,
	"transfer":       checker.Transfer,
	"broadcast":      checker.Add,
	"generate":       checker.Generate,
	"nextid":         checker.Generate,
	"uniqueid":       checker.Generate,
	timestampCall:    checker.Generate,
	"send":           checker.Send,
	"produce":        checker.Send,
	"publish":        checker.Send,
	"poll":           checker.Poll,
	"consume":        checker.Poll,
	"fetch":          checker.Poll,
})

// decrementOps are the increments whose argument is subtracted.
var decrementOps = []string{"decrement", "dec", "decr", "decrby", "subtract", "sub"}

// outcomeWords maps words for the type of an event or the outcome of an operation to the four
// types.
var outcomeWords = map[string]string{
	typeInvoke:   typeInvoke,
	"invocation": typeInvoke,
	"invoked":    typeInvoke,
	"call":       typeInvoke,
	"start":      typeInvoke,
	"begin":      typeInvoke,
	typeOK:       typeOK,
	"response":   typeOK,
	"success":    typeOK,
	"succeeded":  typeOK,
	"successful": typeOK,
	"done":       typeOK,
	"complete":   typeOK,
	"completed":  typeOK,
	"committed":  typeOK,
	"found":      typeOK,
	"notfound":   typeOK,
	"return":     typeOK,
	"end":        typeOK,
	typeFail:     typeFail,
	"failed":     typeFail,
	"failure":    typeFail,
	// A word counts as typeFail only if it guarantees that the operation had no effect. The words
	// below do not, and an unknown outcome can never cause a false violation.
	typeInfo:        typeInfo,
	"unknown":       typeInfo,
	"error":         typeInfo,
	"timeout":       typeInfo,
	"indeterminate": typeInfo,
	"timedout":      typeInfo,
	"aborted":       typeInfo,
	"canceled":      typeInfo,
	"cancelled":     typeInfo,
	"unavailable":   typeInfo,
	"refused":       typeInfo,
	"rejected":      typeInfo,
	"lost":          typeInfo,
	"err":           typeInfo,
}

// nilWords lists the ways in which programs print nil.
var nilWords = []string{"", "nil", "<nil>", "(nil)", "null", "none"}

// notFoundWords lists the statuses, errors and results with which stores report an absent key.
var notFoundWords = []string{"notfound", "keynotfound", "nokey", "errnokey", "nosuchkey", "keydoesnotexist", "404"}

// isAbsentMarker reports whether v is a string or a keyword that may stand for an absent key.
func (v *value) isAbsentMarker() bool {
	if (v.kind != kindString && v.kind != kindKeyword) || strings.ContainsFunc(v.text, unicode.IsDigit) {
		return false
	}
	plain := plainWord(v)
	// Text that consists only of punctuation, such as "-", is data.
	isNil := slices.Contains(nilWords, plain) && (plain != "" || v.text == "")
	return isNil || slices.Contains(notFoundWords, plain)
}

// eventWords lists the words that denote an event type even if they appear in the operation name
// field.
var eventWords = []string{typeInvoke, "invocation", "call", typeOK, "response", "return", typeFail, typeInfo}

// completionType returns the event type for the outcome of a whole operation, which may be an HTTP
// status. It returns "" for an unknown outcome.
//
// A status from 400 up counts as indeterminate, since an error from a server or a proxy does not
// prove that the request had no effect.
func (w *word) completionType() string {
	switch {
	case len(w.f) != 3 || w.f < "100" || w.f > "599":
		return w.eventType
	case w.f < "400":
		return typeOK
	}
	return typeInfo
}

// punctuationRemover removes the punctuation that is insignificant in names.
var punctuationRemover = strings.NewReplacer("_", "", "-", "", "?", "", " ", "", ":", "")

// plainWord returns the text of a scalar in lower case and without punctuation.
func plainWord(v *value) string { return punctuationRemover.Replace(strings.ToLower(v.text)) }

// word is a name in a file, after applying -ops.
type word struct {
	// f is the name itself, like Jepsen's :f.
	f string
	// kind is its meaning in opKindsByName, or "".
	kind checker.OpKind
	// eventType is its meaning in outcomeWords, or "".
	eventType string
	// asksExistence is set for a read that reports only whether its key exists.
	asksExistence bool
}

// newWord returns the word for a name, which must be in the form that the tables use. Unlike
// reader.wordOf, it does not apply -ops.
func newWord(name string) *word {
	return &word{
		f:             name,
		kind:          opKindsByName[name],
		eventType:     outcomeWords[name],
		asksExistence: slices.Contains(existenceOps, name),
	}
}

// Words that readers assign.
var (
	noWord     = newWord("")
	txnWord    = newWord(txnCall)
	scanWord   = newWord(scanCall)
	readWord   = newWord("read")
	writeWord  = newWord("write")
	casWord    = newWord("cas")
	deleteWord = newWord("delete")
	existsWord = newWord(string(checker.Exists))
)

// needsArgument reports whether the operation is meaningless without an argument.
func (c *call) needsArgument() bool { return slices.Contains(argumentKinds, c.kind) }

// observerKinds are the operations that have a result and no argument.
var observerKinds = []checker.OpKind{checker.Get, checker.Dequeue, checker.Pop, checker.Drain}

// argumentKinds lists the operations that need an argument.
var argumentKinds = []checker.OpKind{
	checker.Put, checker.CAS, checker.Append, checker.Add, checker.Remove,
	checker.Increment, checker.Enqueue, checker.Push, checker.Transfer, checker.Send,
}

// jepsenNames maps an operation kind to its name in Jepsen's files, if the two differ.
var jepsenNames = map[checker.OpKind]string{checker.Get: "read", checker.Put: "write", checker.Increment: "add"}

// joinNames joins the names of items with commas.
func joinNames[T any](items []T, name func(T) string) string {
	return strings.Join(strings.Fields(formatList("", items, "", name)), ", ")
}

// unsupportedError returns the error for an operation that the model does not support.
func (cv *converter) unsupportedError(c *call, kind checker.OpKind) error {
	hint := ""
	if other := modelOf(kind); other != nil {
		hint = "; model " + other.Name + " supports it"
	}
	supported := joinNames(cv.model.Kinds, func(k checker.OpKind) string {
		return ":" + cmp.Or(jepsenNames[k], string(k))
	})
	return notUnderstood("unsupported by model %s: want one of %s%s; valid for -model: %s\n%s",
		// A compare-and-delete has no name of its own in a file: it is a cas whose new value is
		// nil.
		cv.model.Name, strings.Replace(supported, ", :cad", "", 1), hint, modelNames(),
		cv.f.ignoreAdvice(kind.Writes(), "-ops="+c.f+"=ignore"))
}

// ignoreAdvice returns a line about the flags that ignore some operations. It has no command if
// they may be writes, because reads of their effects would then fail, and reads that miss them
// would pass. Even an operation without an argument may be one, which only the user knows.
func (f *File) ignoreAdvice(mayWrite bool, flags ...string) string {
	if mayWrite {
		return "do not ignore an operation that changes what others read: the verdict would be wrong"
	}
	return "if it changes nothing that others read, ignore it: " + f.command(flags...)
}

// ignored is the meaning of an operation that the user declares irrelevant.
const ignored = "ignore"

// parseOps parses the value of -ops, which maps the operation names in a file to names in
// opKindsByName or to "ignore", and nonstandard event types to invoke, ok, fail or info.
//
// The pairs are separated by commas. A leading colon of a name is ignored, and a name can have only
// one meaning.
func parseOps(text string) (map[string]string, error) {
	ops := map[string]string{}
	for pair := range strings.FieldsFuncSeq(text, isComma) {
		name, means, _ := strings.Cut(pair, "=")
		known := opKindsByName[means] != "" || outcomeWords[means] != "" || slices.Contains(streamControlOps, means) ||
			means == ignored || means == txnCall
		name = strings.TrimPrefix(name, ":")
		if earlier := ops[name]; earlier != "" && earlier != means {
			return nil, fmt.Errorf("-ops: %q is mapped to both %s and %s", name, earlier, means)
		}
		if strings.HasSuffix(name, failedSuffix) {
			known = means == mismatch || outcomeOf[outcomeWords[means]] != ""
			if !known {
				return nil, fmt.Errorf("-ops: invalid pair %q: want fail, info, ok, notfound or mismatch", pair)
			}
		}
		if name == "" || !known {
			return nil, fmt.Errorf(
				"-ops: invalid pair %q: want NAME=MEANING, such as publish=append (valid meanings: %s)",
				pair, opNames())
		}
		ops[name] = means
	}
	return ops, nil
}

// isComma reports whether r separates the pairs in the value of a flag.
func isComma(r rune) bool { return r == ',' }

// opNames lists the meanings of operations that -ops takes, for messages.
func opNames() string {
	return ignored + ", " + strings.Join(slices.Sorted(maps.Keys(opKindsByName)), ", ")
}

// wordOf returns the meaning of the name of an operation or event type, taking -ops into account.
// An unknown name stays as the file spells it. The result is noWord if v is not a name.
func (r *reader) wordOf(v *value) *word {
	if v == nil || !v.isName() {
		return noWord
	}
	w := r.wordCache[v.text]
	if w == nil {
		name := strings.TrimPrefix(v.text, ":")
		plain := plainWord(v)
		if from, means := r.renaming(v); means != "" {
			r.applied[mapping{flag: "ops", name: from}] = true
			name = means
			if plain == existsWord.f && opKindsByName[means] == checker.Get {
				name = plain // its results are still no values
			}
		} else if opKindsByName[plain] != "" || outcomeWords[plain] != "" || plain == txnCall {
			name = plain
		}
		// The text points into the input buffer, so the cache keeps copies.
		w = newWord(strings.Clone(name))
		r.wordCache[strings.Clone(v.text)] = w
		r.hasRevisions = r.hasRevisions || w.kind == checker.Compact
	}
	return w
}
