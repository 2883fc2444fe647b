package main

import (
	"encoding/gob"
	"net"
	"time"
)

// callTimeout bounds a call to another node, including the time to connect.
const callTimeout = 750 * time.Millisecond

// The types of messages.
const (
	statusMessage = iota
	prepareMessage
	acceptMessage
)

// message is a request to another node.
type message struct {
	Type   int
	Ballot int
	// Keys are read by a prepareMessage.
	Keys []string
	// Entries are written by an acceptMessage.
	Entries map[string]entry
}

// reply is the response to a message. It is zero if the call has failed.
type reply struct {
	OK bool
	// Promised is the ballot because of which an acceptor has refused.
	Promised int
	Entries  map[string]entry
	Status   status
}

// link makes calls to another node, one at a time.
type link struct {
	addr string
	conn net.Conn
	out  *gob.Encoder
	in   *gob.Decoder
}

// call sends a message and returns the reply. After a failure, the next call connects again.
func (l *link) call(m message) (r reply) {
	deadline := time.Now().Add(callTimeout)
	if l.conn == nil {
		conn, err := net.DialTimeout("tcp", l.addr, callTimeout)
		if err != nil {
			return reply{}
		}
		l.conn, l.out, l.in = conn, gob.NewEncoder(conn), gob.NewDecoder(conn)
	}
	if l.conn.SetDeadline(deadline) != nil || l.out.Encode(m) != nil || l.in.Decode(&r) != nil {
		l.conn.Close()
		l.conn = nil
		return reply{}
	}
	return r
}

// servePeers responds to the calls of other nodes.
func servePeers(listener net.Listener, a *acceptor, e *election) {
	handle := func(m message) reply {
		if m.Type == statusMessage {
			return reply{OK: true, Status: e.status()}
		}
		return a.handle(m)
	}
	for {
		conn, err := listener.Accept()
		must(err)
		go func() {
			defer conn.Close()
			in, out := gob.NewDecoder(conn), gob.NewEncoder(conn)
			for {
				var m message
				if in.Decode(&m) != nil || out.Encode(handle(m)) != nil {
					return
				}
			}
		}()
	}
}
