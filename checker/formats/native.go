package formats

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"ordeal/checker"
)

// checker.ReadJSONL also reads Ordeal's own format, but rejects any unknown field. This reader
// counts such fields as unchecked input instead, and remembers the line of each operation for
// messages.

// nativeFields maps the names in Ordeal's own format to the fields of o. The values are pointers of
// the types that decode accepts. "feed" and "detail" are absent because readNativeOp parses them
// separately.
func nativeFields(o *checker.Op) map[string]any {
	return map[string]any{
		"id":             &o.ID,
		"client":         &o.Client,
		"kind":           (*string)(&o.Kind),
		"txn":            &o.Txn,
		"key":            &o.Key,
		"value":          &o.Value,
		"expect":         &o.Expect,
		"start":          &o.Start,
		"end":            &o.End,
		"limit":          &o.Limit,
		"invoke_ns":      (*int64)(&o.Invoke),
		"return_ns":      (*int64)(&o.Return),
		"outcome":        (*string)(&o.Outcome),
		"found":          &o.Found,
		"read":           &o.Read,
		"items":          &o.Items,
		"swapped":        &o.Swapped,
		"pairs":          &o.Pairs,
		"region":         &o.Region,
		"conf_ver":       &o.Epoch.ConfVer,
		"version":        &o.Epoch.Version,
		"term":           &o.Term,
		"apply_index":    &o.ApplyIndex,
		"store":          &o.Store,
		"store_revision": &o.Revision,
		"err":            &o.Err,
		"err_kind":       (*string)(&o.ErrKind),
	}
}

// readNativeOp reads a line of Ordeal's own format, whose fields are those of checker.Op.
//
// v is the parsed line, and source is its text. A field that is null counts as absent. The
// operation is validated and added to r.packed; r.op is reused for every line.
func (r *reader) readNativeOp(v *value, source string, line int) error {
	if v.kind != kindMap {
		return fmt.Errorf("invalid operation: want a map, got %.60s", v)
	}
	o := &r.op
	*o = checker.Op{ID: r.count + 1, Return: checker.Never} // a diagnosis needs distinct IDs
	// The items of a map alternate between keys and values.
	for i := 0; i < len(v.items); i += 2 {
		name := &v.items[i]
		val := &v.items[i+1]
		to := r.opFields[name.text]
		switch {
		case val.kind == kindNil:
			r.useField(name)
		case name.text == "feed" || name.text == "detail":
			// These fields are nested and rare, so they are left to package json.
			var whole checker.Op
			if err := json.Unmarshal([]byte(source), &whole); err != nil {
				return err
			}
			o.Feed = whole.Feed
			o.Detail = whole.Detail
		case to == nil && r.lookupField(name).field == fieldNode && v.get("store") == nil && o.Store == 0:
			o.Store = uint64(r.nodeOf(val, line))
		case to == nil || r.declared[name.text] == fieldIgnored:
			r.useField(name)
			r.skipMisplaced(name, val, line, source)
		default:
			ok := decode(val, to)
			if !ok {
				return fmt.Errorf("invalid field %q: got %.60s, want type %s",
					name.text, val, strings.TrimLeft(fmt.Sprintf("%T", to), "*"))
			}
		}
	}

	// A run may keep notes for its own checks in the fields that an operation does not need.
	if name := unusedNativeField(o); name != "" && r.Run == nil {
		r.skipPartAt(line, &call{word: newWord(string(o.Kind))}, name, skipUnused)
	}
	if len(o.Pairs) > 0 {
		r.skipOutside(pairsLayout, v.at("pairs"), line, source)
	}

	// A refused swap without "found" did not report the value that it saw.
	hasResult := o.Read != "" || len(o.Items) > 0
	if hasResult && o.Kind == checker.Get && v.at("found").kind == kindNil {
		o.Found = true // or the result would be ignored
	}
	o.ReadUnknown = o.Refused() && v.at("found").kind == kindNil
	if o.Kind == checker.Get && o.Found && !hasResult && v.get("read") == nil && v.get("id") == nil {
		r.omitsReads = true // Ordeal itself numbers its lines, and omits only the empty value
	}
	o.ResolveExists()
	if err := o.Validate(); err != nil {
		return err
	}
	if o.Invoke == 0 && v.at("invoke_ns").kind == kindNil {
		return fmt.Errorf("missing invoke_ns in operation %s", quote(source))
	}

	if o.Outcome != checker.Ok && o.Return != checker.Never && o.Txn == 0 && o.Detail == nil {
		fail := failure{stated: o.Outcome == checker.Failed, cause: r.causeOf(v.get("err"))}
		means := r.interpretFailure(&word{f: string(o.Kind), kind: o.Kind}, fail, r.count, line)
		applyMeaning(o, means)
	}

	r.addNativeOp(o, line)
	return nil
}

// addNativeOp appends the operation of a line to the history.
func (r *reader) addNativeOp(o *checker.Op, line int) {
	// A new run starts only after a line without an operation, so most files have a single run.
	offset := line - r.count
	if n := len(r.lineRuns); n == 0 || r.lineRuns[n-1].offset != offset {
		r.lineRuns = append(r.lineRuns, lineRun{first: r.count, offset: offset})
	}
	r.packed.Add(o)
	r.count++
	r.unsorted = r.unsorted || o.Invoke < r.invoked
	r.invoked = max(r.invoked, o.Invoke)
}

// lineRun describes operations on consecutive lines. From the index first onward, the line of an
// operation is its index plus offset.
type lineRun struct {
	first  int
	offset int
}

// decode stores v in a field from nativeFields, and reports whether v has the type of the field.
// The field may be changed even if the result is false.
func decode(v *value, to any) (ok bool) {
	switch to := to.(type) {
	case *string:
		// The text points into the input buffer, which is reused.
		*to = strings.Clone(v.bytes())
		ok = v.isName()
	case **string:
		*to = new(string)
		return decode(v, *to)
	case *bool:
		*to = v.text == "true"
		ok = v.isBool()
	case *int64:
		*to, ok = v.number()
	case *int:
		n, isNumber := v.number()
		*to = int(n)
		ok = isNumber
	case *uint64: // log positions are only used in messages, so errors are ignored
		*to, _ = strconv.ParseUint(v.text, 10, 64)
		return true
	case *[]string:
		*to = make([]string, len(v.items))
		ok = v.kind == kindList
		for i := range v.items {
			ok = ok && decode(&v.items[i], &(*to)[i])
		}
	case *[]checker.KV:
		pairs := make([]checker.KV, len(v.items))
		*to = pairs
		ok = v.kind == kindList
		for i := range v.items {
			ok = ok && decode(v.items[i].at("key"), &pairs[i].Key)
			ok = ok && decode(v.items[i].at("value"), &pairs[i].Value)
		}
	}
	return ok
}
