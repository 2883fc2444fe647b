package mvcc

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// memSnapshot holds records in memory.
type memSnapshot map[string][]byte

func (m memSnapshot) Read(key []byte) ([]byte, bool, error) {
	v, ok := m[string(key)]
	return v, ok, nil
}

func (m memSnapshot) Scan(start, end []byte, visit func(key, value []byte) bool) error {
	for _, key := range m.keysIn(start, end) {
		if !visit([]byte(key), m[key]) {
			break
		}
	}
	return nil
}

// deleteRange deletes a range in parts of the given size.
func (m memSnapshot) deleteRange(req *kvrpcpb.DeleteRangeRequest, safePoint uint64, partBytes int) error {
	for rest := proto.CloneOf(req); ; {
		writes, next, err := DeleteRange(m, rest, safePoint, partBytes)
		m.write(writes)
		if !next.More {
			return err
		}
		rest.StartKey = next.Key
	}
}

// keysIn returns the sorted keys in [start, end).
func (m memSnapshot) keysIn(start, end []byte) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(k string) bool {
		return k < string(start) || (len(end) > 0 && k >= string(end))
	})
}

// reader returns a Snapshot for one request.
func (m memSnapshot) reader() Snapshot { return &memReader{memSnapshot: m} }

// memReader implements Snapshot. Each move of a cursor is one step.
type memReader struct {
	memSnapshot
	steps int
}

func (r *memReader) Steps() int { return r.steps }

func (r *memReader) First(start, end []byte) (key, value []byte, err error) {
	r.steps++
	if keys := r.keysIn(start, end); len(keys) > 0 {
		return []byte(keys[0]), r.memSnapshot[keys[0]], nil
	}
	return nil, nil, nil
}

func (r *memReader) Cursor(opts CursorOptions) Cursor {
	c := &memCursor{reader: r, reverse: opts.Reverse, ahead: r.keysIn(opts.Start, opts.End)}
	if opts.Reverse {
		slices.Reverse(c.ahead)
	}
	return c
}

// memCursor implements Cursor, and omits nothing.
type memCursor struct {
	reader  *memReader
	reverse bool
	current string
	ahead   []string
}

func (c *memCursor) Next() bool {
	c.reader.steps++
	if len(c.ahead) == 0 {
		return false
	}
	c.current, c.ahead = c.ahead[0], c.ahead[1:]
	return true
}

func (c *memCursor) Seek(key []byte) bool {
	c.ahead = slices.DeleteFunc(c.ahead, func(k string) bool { return (k < string(key)) != c.reverse })
	return c.Next()
}

func (c *memCursor) Key() []byte            { return []byte(c.current) }
func (c *memCursor) Value() ([]byte, error) { return c.reader.memSnapshot[c.current], nil }
func (c *memCursor) Keep()                  {}
func (c *memCursor) UselessSince(uint64)    {}
func (c *memCursor) Close() error           { return nil }
