package formats

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Recorders put headers, summaries and comments among the operations. This file skips and counts
// such lines. A line that resembles an operation may be a damaged one, so it is left to the parser,
// which reports it.

// skippedMetadata counts the lines that are not operations.
var skippedMetadata = Unchecked{Text: "headers, comments and other lines", Reason: "not operations"}

// skippedDamage counts the lines that resemble operations, but did not stop the parser.
var skippedDamage = Unchecked{
	Text:         "malformed lines",
	Reason:       "they may be damaged operations",
	CouldHide:    true,
	CouldExplain: true,
}

// Patterns for lines of text.
var (
	// commentPattern matches the start of a comment or a ruler.
	commentPattern = regexp.MustCompile(`^(#|//|/\*|;|--|==|%|\*\*)`)
	// dataPattern matches the start of a collection, a tagged value or a discarded value.
	dataPattern = regexp.MustCompile(`^([{}()\]]|\[\s*($|[^\w\s])|\[[^\]]*\]?[\s,]*$|#[_{]|#[\w./-]+\s*[{\[(])`)
	// tagPattern matches an EDN tag whose value is not on the same line.
	tagPattern = regexp.MustCompile(`^#\pL[\w./-]*$`)
	// fragmentPattern matches a remnant of a map or of a call such as r(1,2,0,7).
	fragmentPattern = regexp.MustCompile(`[{}]|"\s*:|(^|\s):\w|\d,-?\d+\)|^\w\(`)
	// columnsPattern matches a list of column names.
	columnsPattern = regexp.MustCompile(`^\[(\s*"\pL[\w-]*",?)+\s*\]$`)
	// prosePattern matches several words, a setting, or a word that ends a test's output.
	prosePattern = regexp.MustCompile(`(?i)\pL\pL.*[\s=]\S|\s\pL\pL|^(pass|fail|done|end|eof)\W*$`)
)

// labelWords lists the names and types with which a map declares that it is not an operation.
var labelWords = []string{"header", "footer", "meta", "metadata", "comment", "note", "summary", "config", "stats"}

// titleFields lists the fields in which a header may have a word such as "set" or "append".
var titleFields = []string{"name", "workload", "model", "test", "scenario", "checker", "datatype", "mode", "phase"}

// runFields lists the fields that describe a whole run, unless the operations have them too.
var runFields = []string{"scenario", "workload", "seed", "nodes", "clients", "concurrency", "faults", "schema"}

// operationWordsMax bounds the words of a text before the first map that may be an operation.
const operationWordsMax = 6

// describesRun reports whether a name, in lower case, introduces a description of the run.
func describesRun(name string) bool {
	return slices.Contains(runFields, name) || slices.Contains(labelWords, name)
}

// peekWord is like wordOf, but does not record that the file uses the name.
func (r *reader) peekWord(v *value) *word {
	if w := r.wordCache[v.text]; w != nil {
		return w
	}
	_, means := r.renaming(v)
	return newWord(cmp.Or(means, plainWord(v)))
}

// namesOperation reports whether v is the name of an operation, taking -ops into account. The
// names for timestamps do not count, because headers use them for other purposes.
func (r *reader) namesOperation(v *value) bool {
	w := r.peekWord(v)
	return (w.kind != "" && !w.isTimestamp()) || w.f == txnCall || w.f == ignored
}

// skipText reports whether line n is a comment or prose, and counts it if so.
func (r *reader) skipText(line string, n int) bool {
	line = strings.TrimSpace(line)
	isBinary := func(c rune) bool { return c == utf8.RuneError || (unicode.IsControl(c) && c != '\t') }
	precedesMaps := r.rows+r.count == 0 && r.Format != Log && r.Format != Sessions
	isData := dataPattern.MatchString(line) && !(precedesMaps && columnsPattern.MatchString(line))
	if isData || strings.ContainsFunc(line, isBinary) {
		return false
	}
	words := strings.FieldsFunc(line, func(c rune) bool { return strings.ContainsRune(" \t,:=\"()[]{}", c) })
	hasOperation := slices.ContainsFunc(words, func(w string) bool { return r.namesOperation(new(stringOf(w))) })
	isFragment := fragmentPattern.MatchString(line)
	switch {
	case r.Format == EDN && tagPattern.MatchString(line):
		return false
	case strings.HasPrefix(line, ";"), strings.HasPrefix(line, "# "), strings.HasPrefix(line, "//"):
		// An operation in such a comment was disabled on purpose.
	case precedesMaps && !isFragment && (!hasOperation || len(words) > operationWordsMax):
		// The remnant of a map would have its closing brace.
	case commentPattern.MatchString(line), len(words) > 1 && describesRun(strings.ToLower(words[0])):
		if hasOperation && isFragment {
			return false
		}
	case isFragment, hasOperation && strings.ContainsFunc(line, unicode.IsDigit), !prosePattern.MatchString(line):
		return false
	}
	r.skip(n, skippedMetadata)
	return true
}

// header is a map that was skipped before the first operation.
type header struct {
	value  value
	source string
	line   int
}

// headersMax bounds the number of maps that are skipped before the first operation.
const headersMax = 1000

// skipMetadata reports whether v is a map that is not an operation. The maps before the first
// operation are kept for reviewHeaders, and the others are counted.
func (r *reader) skipMetadata(v *value, source string, line int) bool {
	if v.kind != kindMap || (r.Format == JSONL && v.get("invoke_ns") != nil) || isEtcdWatch(v) {
		return false
	}
	if !r.declaresMetadata(v) && r.hasOperation(v, false /* nested */) {
		return false
	}
	if r.rows+r.count == 0 {
		if len(r.headers) == headersMax {
			return false
		}
		r.headers = append(r.headers, header{value: v.clone(), source: strings.Clone(source), line: line})
		return true
	}
	if r.resemblesOperations(v) {
		return false
	}
	r.skip(line, skippedMetadata)
	return true
}

// declaresMetadata reports whether the map v has a label or a field that describes the run, and too
// little of an operation to be one. Such a map may mention a client, a key or an operation's name.
func (r *reader) declaresMetadata(v *value) bool {
	var has [fieldCount]bool
	declared := false
	hasRequest := false
	for i := 0; i < len(v.items); i += 2 {
		name := r.lookupField(&v.items[i])
		item := &v.items[i+1]
		has[name.field] = true
		switch name.field {
		case fieldValue, fieldRead, fieldExpect, fieldNew, fieldInput, fieldOutput:
			return false
		case fieldKind, fieldOutcome:
			isLabel := slices.Contains(labelWords, item.text) && !r.namesOperation(item)
			declared = declared || isLabel
			hasRequest = hasRequest || !isLabel
		case fieldUnknown:
			isOwn := !name.used && r.opFields[name.name] == nil
			declared = declared || (isOwn && describesRun(strings.ToLower(name.name)))
		}
		hasClient := has[fieldClient] || has[fieldThread]
		isRequest := hasRequest && (hasClient || has[fieldCall] || has[fieldKey])
		if isRequest || (hasClient && has[fieldReturn]) || r.containsOperation(item) {
			return false
		}
	}
	return declared
}

// containsOperation reports whether an item of a map or a list is a collection with an operation.
func (r *reader) containsOperation(item *value) bool {
	return len(item.items) > 0 && (item.isMicroOps() || r.hasOperation(item, true /* nested */))
}

// hasOperation reports whether v is or contains an operation, regardless of the rest of the file.
// In a nested map, times and a value do not suffice, since the faults in a header have them too.
func (r *reader) hasOperation(v *value, nested bool) bool {
	var has [fieldCount]bool
	named := false
	for i := 0; v.kind == kindMap && i < len(v.items); i += 2 {
		f := r.lookupField(&v.items[i]).field
		if (f == fieldKind || f == fieldOutcome) && slices.Contains(labelWords, v.items[i+1].text) {
			continue
		}
		has[f] = true
		hasClient := has[fieldClient] || has[fieldThread]
		hasData := has[fieldKey] || has[fieldValue] || has[fieldInput]
		named = named || (f == fieldKind && v.items[i].text != "name")
		isWhole := has[fieldCall] && hasData && (has[fieldKind] || has[fieldInput] || has[fieldReturn])
		isWhole = isWhole && (!nested || hasClient || has[fieldKey] || has[fieldInput])
		isTimestamp := f == fieldKind && named && r.peekWord(&v.items[i+1]).isTimestamp()
		isFault := f == fieldClient && !nested && r.Format != JSONL && v.items[i+1].text == "nemesis"
		isRequest := named && (hasData || has[fieldCall])
		isEvent := hasClient && (has[fieldOutcome] || isRequest)
		if isWhole || isEvent || isTimestamp || isFault {
			return true
		}
	}
	for i := range v.items {
		item := &v.items[i]
		if v.kind == kindMap && i%2 == 1 && r.namesOperation(item) {
			if !slices.Contains(titleFields, plainWord(&v.items[i-1])) || (has[fieldKind] && has[fieldReturn]) {
				return true
			}
		}
		if r.containsOperation(item) {
			return true
		}
	}
	return false
}

// resemblesOperations compares a map with the operations that were read. It reports whether the map
// has their client or value, two of their other essential fields, or no field of its own.
func (r *reader) resemblesOperations(v *value) bool {
	if r.declaresMetadata(v) {
		return false
	}
	if r.etcd != nil || r.watches.count > 0 {
		return true // the reports of etcd's tests have no headers
	}
	shared := 0
	hasData := false
	hasOwn := false
	for i := 0; i < len(v.items); i += 2 {
		name := r.lookupField(&v.items[i])
		text := plainWord(&v.items[i+1])
		if !name.used && r.opFields[name.name] == nil {
			hasOwn = true
			continue
		}
		switch name.field {
		case fieldKind, fieldOutcome:
			if slices.Contains(labelWords, text) {
				return false
			}
			if text == typeInfo { // such as a fault that was recorded without a process
				hasOwn = true
			} else {
				shared++
			}
		case fieldKey, fieldCall, fieldOutput:
			shared++
		case fieldClient, fieldThread, fieldValue, fieldRead, fieldExpect, fieldNew, fieldInput:
			hasData = true
		}
	}
	return hasData || shared > 1 || !hasOwn
}

// readMaps passes the maps of e that may be operations to take, and skips the other lines.
func (r *reader) readMaps(e *ednReader, take takeFunc) *Broken {
	e.readEnvelope = (&envelopeReader{reader: r, e: e, take: take}).readEnvelope
	e.skipText = r.skipText
	e.skipValue = r.skipMetadata
	broken := e.each(take)
	if broken != nil && r.mayHaveResult(e.open) {
		broken.Truncated = false
	}
	isLast := int(r.file) == len(r.files)-1
	if broken != nil || !isLast || len(r.headers) == 0 || r.rows+r.count > 0 {
		return broken
	}
	// Without any operation, the maps are more likely operations with unknown field names. The one
	// in the middle is neither a header nor a footer, so its error is the most helpful.
	h := r.headers[(len(r.headers)-1)/2]
	if err := take(&h.value, h.source, h.line); err != nil {
		return &Broken{Line: h.line, Err: err}
	}
	r.skip(h.line, skippedDamage)
	return nil
}

// reviewHeaders counts the headers, once the fields of the operations are known.
func (r *reader) reviewHeaders() {
	for _, h := range r.headers {
		u := skippedMetadata
		if r.resemblesOperations(&h.value) {
			u = skippedDamage
		}
		total := r.skip(h.line, u)
		total.Line = min(total.Line, h.line)
	}
}
