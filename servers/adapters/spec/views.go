package spec

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/xslices"
	"ordeal/servers"
)

// view is an entry of the key views.
type view struct {
	// Request describes the call. If its pattern ok has a group, that is the view's text.
	Request call `yaml:",inline"`
	// Only lists the fields to compare, each with the fields below it. In a name, * matches any
	// text.
	//
	// Default: all fields
	// Example: [members]
	Only list `yaml:"only"`
	// Except lists the fields that may differ, such as timestamps, in the same form as `only`.
	// Before the first run, Ordeal reads each view and prints the exceptions that it needs.
	//
	// Example: [term, "*.last_contact"]
	Except list `yaml:"except"`
	// Ordered makes the order of lists and lines matter. Otherwise Ordeal pairs the objects in a
	// list by their field id, name or key. If they have none, it compares only which values each
	// field has.
	//
	// Example: true
	Ordered bool `yaml:"ordered"`
	// Lifetime specifies when the state may change without an operation: a `durable` view never
	// does, a `volatile` one may change in a restart, and an `expiring` one at any time.
	//
	// Default: durable
	// Example: volatile
	Lifetime string `yaml:"lifetime" jsonschema:"enum=durable,enum=volatile,enum=expiring"`

	// only is the compiled Only, or nil.
	only *regexp.Regexp
	// except is the compiled Except, or nil.
	except *regexp.Regexp
}

// lifetimes holds the values of the key lifetime.
var lifetimes = map[string]servers.Lifetime{
	"durable":  servers.Durable,
	"volatile": servers.Volatile,
	"expiring": servers.Expiring,
}

// parse validates a view that was decoded from node, and compiles its patterns.
func (v *view) parse(name string, node *yaml.Node, example scope, m *mistakes) {
	v.Request.parse(name, node, example, m)
	v.Lifetime = cmp.Or(v.Lifetime, "durable")
	_, known := lifetimes[v.Lifetime]
	m.require(known, child(node, "lifetime"), "unknown lifetime %q %s", v.Lifetime, suggestKey(v.Lifetime, lifetimes))
	ok := v.Request.OK.compiled
	m.require(ok == nil || ok.NumSubexp() <= 1, child(node, "ok"), "ok: want at most one group, which is the view")
	v.only = compileFields(v.Only)
	v.except = compileFields(v.Except)
}

// compileFields returns an expression for the fields that match one of the patterns or lie below
// such a field. In a pattern, * stands for any text. The result is nil without patterns.
func compileFields(patterns []string) *regexp.Regexp {
	if len(patterns) == 0 {
		return nil
	}
	var alternatives []string
	for _, p := range patterns {
		alternatives = append(alternatives, strings.ReplaceAll(regexp.QuoteMeta(p), `\*`, `.*`))
	}
	return regexp.MustCompile(`(?s)^(?:` + strings.Join(alternatives, "|") + `)(?:$|[.\[=])`)
}

// excludes reports whether a field matches an exception.
func (v *view) excludes(field string) bool { return v.except != nil && v.except.MatchString(field) }

// keeps reports whether a field is part of the view.
func (v *view) keeps(field string) bool {
	return !v.excludes(field) && (v.only == nil || v.only.MatchString(field))
}

// flatten converts the text of a view to its fields. Text that is not JSON consists of lines.
func (v *view) flatten(text string) map[string]string {
	f := flattener{view: v, fields: map[string]string{}}
	text = strings.TrimSpace(text)
	if document, isJSON := decodeJSON(text); isJSON {
		f.addValue("", document)
	} else {
		f.addLines(text)
	}
	return f.fields
}

// flattener collects the fields of a view. The name of a field never depends on other fields than
// an element's identity, so one difference, or a field that an upgrade adds, affects no others.
type flattener struct {
	*view
	// fields holds the result.
	fields map[string]string
	// counting is set where paths are not unique. Each value then becomes a field PATH=VALUE, which
	// holds the number of its occurrences.
	counting bool
}

// add adds a scalar, unless the view's patterns exclude it.
func (f flattener) add(path, value string) {
	field := cmp.Or(path, "value")
	if f.counting {
		field += "=" + value
		count, _ := strconv.Atoi(f.fields[field]) // 0 for a new field
		value = strconv.Itoa(count + 1)
	}
	if f.keeps(field) {
		f.fields[field] = value
	}
}

// addValue adds the scalars in a JSON value. Empty lists and objects equal null, because servers
// often turn one into the other when they restore a snapshot.
func (f flattener) addValue(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, member := range value {
			f.addValue(strings.TrimPrefix(path+"."+key, "."), member)
		}
		if len(value) == 0 {
			f.addValue(path, nil)
		}
	case []any:
		f.addList(path, value)
	case nil:
		f.add(path, "null")
	default:
		f.add(path, fmt.Sprint(value))
	}
}

// addList adds the elements of a list under their indexes or their identities. Without either,
// their values are counted.
func (f flattener) addList(path string, elements []any) {
	if len(elements) == 0 {
		f.addValue(path, nil)
		return
	}
	labels := f.identities(path, elements)
	for i, element := range elements {
		label := ""
		switch {
		case f.Ordered:
			label = strconv.Itoa(i)
		case labels != nil:
			label = labels[i]
		default:
			f.counting = true
		}
		f.addValue(path+"["+label+"]", element)
	}
}

// identityKeys lists the keys that may identify the objects in a list, in order of preference.
var identityKeys = []string{"id", "ID", "Id", "name", "Name", "key", "Key"}

// identities returns the values of the first of identityKeys that distinguishes all elements and is
// no exception, or nil.
func (f flattener) identities(path string, elements []any) []string {
	for _, key := range identityKeys {
		var labels []string
		distinct := map[string]bool{}
		for _, element := range elements {
			object, _ := element.(map[string]any)
			label := fmt.Sprint(object[key])
			if object[key] != nil && !f.excludes(path+"["+label+"]."+key) {
				labels = append(labels, label)
				distinct[label] = true
			}
		}
		if len(distinct) == len(elements) {
			return labels
		}
	}
	return nil
}

// linePattern splits a line into its first word and the rest, as in "term: 5" or "term=5".
var linePattern = regexp.MustCompile(`^([^:=\s]*)[:=\s]*(.*)`)

// addLines adds each line under its first word.
func (f flattener) addLines(text string) {
	f.counting = !f.Ordered
	for line := range strings.Lines(text) {
		m := linePattern.FindStringSubmatch(strings.TrimSpace(line))
		switch {
		case m[0] == "":
		case f.Ordered:
			f.add(fmt.Sprintf("%s[%d]", m[1], len(f.fields)), m[2])
		default:
			f.add(m[1], m[2])
		}
	}
}

// labelPattern matches the index or the identity of an element in the name of a field.
var labelPattern = regexp.MustCompile(`\[[^\]]*\]`)

// Exception implements servers.Declared. The pattern covers all elements of lists.
func (declared) Exception(field string) string {
	path, _, _ := strings.Cut(labelPattern.ReplaceAllString(field, "[*]"), "=")
	return path
}

// UnseenFields implements healthy.FieldSelector.
func (d declared) UnseenFields(seen []servers.View) (unseen []string) {
	for _, name := range slices.Sorted(maps.Keys(d.a.file.Views)) {
		fields := xslices.Find(seen, func(v servers.View) bool { return v.Name == name }).Fields
		only := d.a.file.Views[name].Only
		isEmpty := len(fields) == 0 || (len(fields) == 1 && fields["value"] == "null") // such as {} or []
		if isEmpty && len(only) == 0 {
			unseen = append(unseen, fmt.Sprintf("the view %s had no field to compare", name))
		}
		for _, pattern := range only {
			if !slices.ContainsFunc(slices.Collect(maps.Keys(fields)), compileFields([]string{pattern}).MatchString) {
				unseen = append(unseen, fmt.Sprintf("the view %s had no field %s to compare", name, pattern))
			}
		}
	}
	return unseen
}

// DeclaredViews implements servers.Declared. A view follows no redirect, which would silently
// compare the leader with itself.
func (d declared) DeclaredViews(ctx context.Context, n *servers.Node) (all []servers.View, err error) {
	for _, name := range slices.Sorted(maps.Keys(d.a.file.Views)) {
		v := d.a.file.Views[name]
		r, err := v.Request.send(ctx, d.a.newScope(n), 0 /* redirects */)
		if err != nil {
			return nil, fmt.Errorf("view %s: %w", name, err)
		}
		if !r.ok {
			return nil, fmt.Errorf("view %s: %w", name, r.asError())
		}
		text := r.body
		if ok := v.Request.OK.compiled; ok != nil && ok.NumSubexp() == 1 {
			text = ok.FindStringSubmatch(r.String())[1]
		}
		all = append(all, servers.View{Name: name, Fields: v.flatten(text), Lifetime: lifetimes[v.Lifetime]})
	}
	return all, nil
}

// declaredViews implements servers.Views.
type declaredViews struct {
	a *Adapter
	// stock, unless it is nil, has the views of the stock client. A declared one replaces that of
	// the same name.
	stock servers.Views
}

// Views implements servers.Views.
func (d declaredViews) Views(ctx context.Context, n *servers.Node) ([]servers.View, error) {
	all, err := declared{d.a}.DeclaredViews(ctx, n)
	if err != nil || d.stock == nil {
		return all, err
	}
	stock, err := d.stock.Views(ctx, n)
	isReplaced := func(v servers.View) bool { return d.a.file.Views[v.Name] != nil }
	return append(all, slices.DeleteFunc(stock, isReplaced)...), err
}
