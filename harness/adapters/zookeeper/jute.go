package zookeeper

import (
	"encoding/binary"
	"errors"
	"io"
)

// frame is a message of ZooKeeper's protocol, which is called jute: numbers with the highest byte first, and strings
// and bytes behind their length.
type frame []byte

func (f frame) int32(v int32) frame { return binary.BigEndian.AppendUint32(f, uint32(v)) }
func (f frame) int64(v int64) frame { return binary.BigEndian.AppendUint64(f, uint64(v)) }
func (f frame) bytes(v string) frame {
	return append(f.int32(int32(len(v))), v...)
}

// longest is what a server takes and sends unless it is told otherwise, in bytes; answers are a little longer.
const longest = 1<<20 + 1<<16

var errProtocol = errors.New("the answer is not of ZooKeeper's protocol")

func (f frame) send(w io.Writer) error {
	_, err := w.Write(append(frame(nil).int32(int32(len(f))), f...))
	return err
}

func receive(r io.Reader) (*parts, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > longest {
		return nil, errProtocol
	}
	p := &parts{rest: make([]byte, n)}
	_, err := io.ReadFull(r, p.rest)
	return p, err
}

// parts takes a message apart. After the first mistake, all is zero.
type parts struct {
	rest []byte
	err  error
	// status is what an answer's head says.
	status answered
}

func (p *parts) take(n int) []byte {
	if n < 0 || n > len(p.rest) {
		p.rest, p.err = nil, errProtocol
	}
	if p.err != nil {
		return nil
	}
	b := p.rest[:n]
	p.rest = p.rest[n:]
	return b
}

func (p *parts) int32() int32 {
	if b := p.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (p *parts) int64() int64 {
	if b := p.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

const none = -1

// bytes reads bytes behind their length, which may say that there are none.
func (p *parts) bytes() string {
	n := int(p.int32())
	if n == none {
		return ""
	}
	return string(p.take(n))
}
