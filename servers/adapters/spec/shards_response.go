package spec

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/internal/xslices"
	"ordeal/servers"
)

// shardFields is the value of the key fields. Each path consists of names that are separated by dots.
type shardFields struct {
	// List is the path of the list of shards in the response. The other paths start at a shard.
	//
	// Default: the response itself
	// Example: regions
	List string `yaml:"list"`
	// ID is the path of a string or a number that identifies the shard. It should not change when the
	// shard's leader does.
	//
	// Default: id
	// Example: region.id
	ID string `yaml:"id"`
	// Start is the path of the shard's first key. An empty or absent key is the start of the key space.
	//
	// Default: start
	// Example: start_key
	Start string `yaml:"start"`
	// End is the path of the first key after the shard. An empty or absent key is the end of the key
	// space.
	//
	// Default: end
	// Example: end_key
	End string `yaml:"end"`
	// Slots is the path of the list of the shard's hash slots. Each item is a slot, or an inclusive range
	// such as `[0, 5460]` or `"0-5460"`.
	//
	// Default: slots
	// Example: owned
	Slots string `yaml:"slots"`
	// Replicas is the path of the nodes that hold the shard. They need not include the leader.
	//
	// Default: replicas
	// Example: peers.store_id
	Replicas string `yaml:"replicas"`
	// Learners is the path of the replicas that have no vote. They need not be among `replicas`.
	//
	// Default: learners, if the shard has that field
	// Example: peers[role=1].store_id
	Learners string `yaml:"learners"`
	// Promoting is the path of the replicas that vote only in the new half of a joint configuration.
	//
	// Default: promoting, if the shard has that field
	// Example: peers[role=2].store_id
	Promoting string `yaml:"promoting"`
	// Demoting is the path of the replicas that vote only in the old half of a joint configuration. A
	// shard counts as joint while it has promoting or demoting replicas.
	//
	// Default: demoting, if the shard has that field
	// Example: peers[role=3].store_id
	Demoting string `yaml:"demoting"`
	// Leader is the path of the node that accepts the shard's writes. It is absent, null, "" or 0 while
	// there is none.
	//
	// Default: leader
	// Example: leader.store_id
	Leader string `yaml:"leader"`
	// Epoch lists the paths of counters that never decrease. Of two, the first must count the changes of
	// the replicas, and the second those of the keys. A path may also lead to a list of counters.
	//
	// Default: epoch, if the shard has that field
	// Example: [epoch.conf_ver, epoch.version]
	Epoch list `yaml:"epoch"`
}

// decode converts a response to shards. s is the scope of any node of the cluster. An error names the
// field that is wrong.
func (l *shardList) decode(body string, s scope) (all []servers.Shard, err error) {
	document, isJSON := decodeJSON(body)
	if !isJSON {
		return nil, errors.New("want JSON")
	}
	value, found := lookUp(document, l.Fields.List)
	items, isList := value.([]any)
	if !found || (!isList && value != nil) {
		return nil, fmt.Errorf("found no list at the path %q: set the path of the shards in fields.list", l.Fields.List)
	}
	d := shardDecoder{shardList: l, stores: l.storesByName(s)}
	d.encoding, err = s.keyEncoding()
	if err != nil {
		return nil, err
	}
	for i, item := range items {
		shard, err := d.shard(item)
		if err != nil {
			return nil, fmt.Errorf("item %d: %w", i+1, err)
		}
		all = append(all, shard)
	}
	return all, l.checkBounds(items)
}

// checkBounds returns an error if there are several ranges, and none has a start or none has an end. A
// single shard may omit both, so a wrong path shows only after the first split.
func (l *shardList) checkBounds(items []any) error {
	if l.Slots > 0 || len(items) < 2 {
		return nil
	}
	for _, field := range []struct{ name, path string }{{"start", l.Fields.Start}, {"end", l.Fields.End}} {
		path := cmp.Or(field.path, field.name)
		hasField := func(item any) bool {
			_, found := lookUp(item, path)
			return found
		}
		if !slices.ContainsFunc(items, hasField) {
			return fmt.Errorf("no item has the field %q: set its path in fields.%s", path, field.name)
		}
	}
	return nil
}

// lookUp returns the JSON value at a path. Where the path meets a list, it continues in each element, and
// the result is the list of their values. found is false if any name is absent. Below null, all is null.
// A name of the form NAME[FIELD=TEXT] selects the elements of a list whose field has that text.
func lookUp(value any, path string) (result any, found bool) {
	if path == "" || value == nil {
		return value, true
	}
	switch value := value.(type) {
	case map[string]any:
		name, rest, _ := strings.Cut(path, ".")
		if m := selection.FindStringSubmatch(name); m != nil {
			member, ok := value[m[1]]
			result, found := lookUp(selectElements(member, m[2], m[3]), rest)
			return result, ok && found
		}
		if member, ok := value[name]; ok {
			return lookUp(member, rest)
		}
	case []any:
		var results []any
		for _, element := range value {
			result, found := lookUp(element, path)
			if !found {
				return nil, false
			}
			results = append(results, result)
		}
		return results, true
	}
	return nil, false
}

// selection matches a name of a path that selects elements. The groups are the name, the field and the text.
var selection = regexp.MustCompile(`^(.+)\[(.+)=(.+)\]$`)

// selectElements returns the elements of a JSON list that have a field with the given text.
func selectElements(list any, field, text string) []any {
	return xslices.Filter(elementsOf(list), func(element any) bool {
		value, found := lookUp(element, field)
		return found && fmt.Sprint(value) == text
	})
}

// elementsOf returns the elements of a JSON list, none for null, or else the value itself.
func elementsOf(value any) []any {
	if elements, isList := value.([]any); isList || value == nil {
		return elements
	}
	return []any{value}
}

// textOf returns the text of a JSON string or number, or "" for null.
func textOf(value any) (string, error) {
	switch value.(type) {
	case nil:
		return "", nil
	case string, json.Number:
		return fmt.Sprint(value), nil
	}
	return "", errors.New("want a string or a number")
}

// storesByName returns the stores by each text that may refer to them. An IP address that several stores
// share refers to nil.
func (l *shardList) storesByName(s scope) map[string]*servers.Node {
	all := map[string]*servers.Node{}
	add := func(name string, n *servers.Node) {
		if other, isTaken := all[name]; isTaken && other != n {
			n = nil
		}
		all[name] = n
	}
	for _, n := range nodesOf(servers.Server, s.node) {
		s.node = n
		if l.Node.text != "" {
			add(s.expand(l.Node), n)
			continue
		}
		add(n.Name, n)
		for removals := range n.Removals() + 1 { // the list may still have a former member
			add(strconv.Itoa(s.memberIDAfter(removals)), n)
		}
		for _, address := range []string{n.Addr(anyPort), n.Listen(anyPort)} {
			host, _ := servers.HostPort(address)
			add(host, n)
		}
	}
	return all
}

// shardDecoder converts the items of one response.
type shardDecoder struct {
	*shardList
	// stores is the result of storesByName.
	stores map[string]*servers.Node
	// encoding is that of the bounds.
	encoding keyEncoding
}

// shard converts an item of the list.
func (d shardDecoder) shard(item any) (shard servers.Shard, err error) {
	// read passes the value of a field to convert. name is its key in fields, and its default path.
	read := func(name, path string, required bool, convert func(value any) error) {
		path = cmp.Or(path, name)
		value, found := lookUp(item, path)
		if required && !found {
			err = cmp.Or(err, fmt.Errorf("missing field %q: set its path in fields.%s", path, name))
		} else if invalid := convert(value); invalid != nil {
			err = cmp.Or(err, fmt.Errorf("field %q: %w", path, invalid))
		}
	}

	f := d.Fields
	read("id", f.ID, true /* required */, func(value any) (err error) {
		if shard.ID, err = textOf(value); err == nil && shard.ID == "" {
			return errors.New("the ID is empty")
		}
		return err
	})
	if d.Slots > 0 {
		read("slots", f.Slots, true /* required */, func(value any) error { return d.addSlots(&shard, value) })
	} else {
		read("start", f.Start, false /* required */, func(value any) error { return d.setKey(&shard.Start, value) })
		read("end", f.End, false /* required */, func(value any) error { return d.setKey(&shard.End, value) })
	}
	read("replicas", f.Replicas, true /* required */, func(value any) error { return d.addNodes(&shard.Replicas, value) })
	// A server may omit an empty list, but not the list from which a path selects.
	readSubset := func(name, path string, subset *[]*servers.Node) {
		read(name, path, strings.Contains(path, "[") /* required */, func(value any) error {
			return cmp.Or(d.addNodes(subset, value), d.addNodes(&shard.Replicas, value))
		})
	}
	readSubset("learners", f.Learners, &shard.Learners)
	readSubset("promoting", f.Promoting, &shard.Promoting)
	readSubset("demoting", f.Demoting, &shard.Demoting)
	read("leader", f.Leader, false /* required */, func(value any) error { return d.setLeader(&shard, value) })
	epochs := f.Epoch
	if epochs == nil {
		epochs = list{"epoch"}
	}
	for _, path := range epochs {
		read("epoch", path, f.Epoch != nil /* required */, func(value any) error { return addEpoch(&shard, value) })
	}
	return shard, err
}

// setKey decodes a bound.
func (d shardDecoder) setKey(bound *string, value any) error {
	text, err := textOf(value)
	if err != nil || text == "" {
		return err
	}
	key, err := d.encoding.decode(text)
	*bound = string(key)
	return err
}

// addSlots adds a list of slots and ranges of slots.
func (d shardDecoder) addSlots(shard *servers.Shard, value any) error {
	for _, item := range elementsOf(value) {
		var ends []int
		parts := elementsOf(item)
		if text, isString := item.(string); isString {
			if first, last, isRange := strings.Cut(text, "-"); isRange {
				parts = []any{first, last}
			}
		}
		for _, part := range parts {
			if slot, err := strconv.Atoi(fmt.Sprint(part)); err == nil && 0 <= slot && slot < d.Slots {
				ends = append(ends, slot)
			}
		}
		if len(ends) != len(parts) || len(ends) == 0 || len(ends) > 2 || !slices.IsSorted(ends) {
			return fmt.Errorf("invalid item %v: want a slot from 0 to %d, or a range such as [0, 9]", item, d.Slots-1)
		}
		shard.Slots = append(shard.Slots, servers.SlotRange{First: ends[0], Last: ends[len(ends)-1]})
	}
	return nil
}

// store returns the store to which a value refers.
func (d shardDecoder) store(value any) (*servers.Node, error) {
	text, err := textOf(value)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(text)
	if u, err := url.Parse(text); err == nil && u.Host != "" {
		host = u.Hostname()
	}
	if n := cmp.Or(d.stores[text], d.stores[host]); n != nil {
		return n, nil
	}
	return nil, fmt.Errorf("%q identifies no single node (valid: %s): describe it with the key node, "+
		"as in node: $ADDR:7000", text, names(d.stores))
}

// addNodes adds a list of nodes to nodes, except for those that are there already.
func (d shardDecoder) addNodes(nodes *[]*servers.Node, value any) error {
	for _, item := range elementsOf(value) {
		n, err := d.store(item)
		if err != nil {
			return err
		}
		if !slices.Contains(*nodes, n) {
			*nodes = append(*nodes, n)
		}
	}
	return nil
}

// setLeader sets the leader, if there is one, and adds it to the replicas.
func (d shardDecoder) setLeader(shard *servers.Shard, value any) (err error) {
	shard.Leader, err = d.store(value)
	if err == nil {
		return d.addNodes(&shard.Replicas, value)
	}
	if value == nil || value == "" || value == json.Number("0") {
		return nil
	}
	return err
}

// addEpoch adds a counter or a list of counters.
func addEpoch(shard *servers.Shard, value any) error {
	for _, item := range elementsOf(value) {
		counter, err := strconv.ParseUint(fmt.Sprint(item), 10, 64)
		if err != nil {
			return fmt.Errorf("invalid counter %v: want an integer of 0 or more", item)
		}
		shard.Epoch = append(shard.Epoch, counter)
	}
	return nil
}
