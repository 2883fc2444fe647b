package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"ordeal/checker"
	"ordeal/world"
)

// own reads a line of Ordeal's own format, whose fields are those of checker.Op.
func (r *reader) own(v *value, line int) error {
	if v.kind != kindMap {
		return fmt.Errorf("no operation: it is no map, but %.60s", v.JSON())
	}
	o, timed := checker.Op{Return: checker.Never, ReadUnknown: true}, false
	for i := 0; i < len(v.items); i += 2 {
		name, d := &v.items[i], decoder{value: &v.items[i+1]}
		if d.kind != kindNil && (r.Fields[name.text] == fieldIgnored || !d.field(name.text, &o)) {
			as := *r.field(name)
			if as.field > fieldExpiry { // an alias of a field that the line may have as well
				as.field = fieldUnknown
			}
			r.skipField(as.name, as.field, d.value, line, v.JSON)
		}
		timed = timed || name.text == "invoke_ns" && d.kind != kindNil
		if d.want != "" {
			return fmt.Errorf("field %q is %.60s: want %s", name.text, d.JSON(), d.want)
		}
	}
	o.ReadUnknown = o.ReadUnknown && slices.Contains(swaps, o.Kind) && o.Outcome == checker.Ok && !o.Swapped
	if err := o.Validate(); err != nil {
		return err
	}
	if !timed {
		return fmt.Errorf("an operation without invoke_ns: %.200s", v.JSON())
	}
	r.packed.Add(&o)
	r.lines = append(r.lines, int32(line))
	return nil
}

// decoder converts the value of a field. If the value has the wrong type, want names the right one.
type decoder struct {
	*value
	want string
}

// field stores the value in the field of o that has the name, and reports whether there is one.
func (d *decoder) field(name string, o *checker.Op) bool {
	numbers := [...]*int{&o.ID, &o.Client, &o.Txn, &o.Limit}
	texts := [...]*string{&o.Key, &o.Value, &o.Read, &o.Start, &o.End, &o.Err}
	positions := [...]*uint64{&o.Region, &o.Epoch.ConfVer, &o.Epoch.Version, &o.Term, &o.ApplyIndex, &o.Store}
	switch name {
	case "kind":
		o.Kind = checker.OpKind(d.text)
	case "outcome":
		o.Outcome = checker.Outcome(d.text)
	case "invoke_ns":
		o.Invoke = world.Time(d.integer())
	case "return_ns":
		o.Return = world.Time(d.integer())
	case "store_revision":
		o.Revision = d.integer()
	case "found":
		o.Found, o.ReadUnknown = d.boolean(), false
	case "swapped":
		o.Swapped = d.boolean()
	case "expect":
		expect := d.scalar(d.value)
		o.Expect = &expect
	case "items":
		for _, item := range d.list() {
			o.Items = append(o.Items, d.scalar(&item))
		}
	case "pairs":
		for _, pair := range d.list() {
			o.Pairs = append(o.Pairs, checker.KV{Key: d.scalar(pair.at("key")), Value: d.scalar(pair.at("value"))})
		}
	default:
		if i := slices.Index([]string{"id", "client", "txn", "limit"}, name); i >= 0 {
			*numbers[i] = int(d.integer())
		} else if i := slices.Index([]string{"key", "value", "read", "start", "end", "err"}, name); i >= 0 {
			*texts[i] = d.scalar(d.value)
		} else if i := slices.Index([]string{"region", "conf_ver", "version", "term", "apply_index", "store"}, name); i >= 0 {
			n, _ := strconv.ParseUint(d.text, 10, 64) // positions only appear in explanations
			*positions[i] = n
		} else {
			return false
		}
	}
	return true
}

func (d *decoder) require(ok bool, want string) {
	if !ok {
		d.want = cmp.Or(d.want, want)
	}
}

func (d *decoder) integer() int64 {
	n, ok := d.number()
	d.require(ok, "an integer")
	return n
}

func (d *decoder) boolean() bool {
	d.require(d.truth(), "true or false")
	return d.text == "true"
}

func (d *decoder) list() []value {
	d.require(d.kind == kindList, "a list")
	return d.items
}

func (d *decoder) scalar(v *value) string {
	d.require(v.named(), "a string")
	return v.bytes()
}
