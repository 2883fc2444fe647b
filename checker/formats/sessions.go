package formats

import (
	"bufio"
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// Checkers of isolation have histories of sessions, whose transactions are in order, and in which nothing else is known
// of time. PolySI, Plume, IsoVista and AWDIT read lines of calls, r(key,value,session,transaction) and w(…), in which
// transaction -1 was aborted; dbcop has a list of sessions in JSON.

var callLine = regexp.MustCompile(`^([rw])\((-?\d+),(-?\d+),(-?\d+),(-?\d+)\)$`)

// inSession is a transaction of a session.
type inSession struct{ session, txn string }

// readCalls reads lines of calls.
func (r *reader) readCalls(buf *bufio.Reader) error {
	places := map[inSession]int{}
	return r.stop(eachLine(buf, func(line []byte, n int) error {
		m := callLine.FindSubmatch(bytes.TrimSpace(line))
		if m == nil {
			err := fmt.Errorf("%.60q is no call: want r(key,value,session,transaction) or w(…)", bytes.TrimSpace(line))
			return &Broken{n, line[len(line)-1] != '\n', err}
		}
		at := inSession{string(m[4]), string(m[5])}
		place, known := places[at]
		if !known || at.txn == "-1" {
			place = r.session(at.session, n, at.txn != "-1")
			places[at] = place
		}
		key, val := value{kind: kindAtom, text: string(m[2])}, value{kind: kindAtom, text: string(m[3])}
		r.pairs.calls[place].did(string(m[1]) == "w", r.names.text(&key), r.names.text(&val))
		return nil
	}))
}

// session adds a transaction to a session.
func (r *reader) session(name string, line int, committed bool) (place int) {
	client, _ := r.client(&value{kind: kindString, text: "c" + name}, invoked, txnCall, line)
	place = len(r.pairs.calls)
	c := call{client: client, f: txnCall, in: nothing, out: nothing, ops: []txn.Op{}, outcome: checker.Ok,
		began: mark{time: none, index: int32(2 * place), line: int32(line), file: r.file}}
	c.ended = c.began
	if c.ended.index++; !committed {
		c.outcome = checker.Failed
	}
	r.untimed = true
	r.pairs.record(&c)
	return place
}

// did adds what a transaction did; a read of "" found nothing.
func (c *call) did(wrote bool, key, val string) {
	op := txn.Op{Kind: txn.Read, Key: key, Known: c.outcome == checker.Ok}
	switch {
	case wrote:
		op = txn.Op{Kind: txn.Write, Key: key, Value: val}
	case val != "":
		op.Saw = []string{val}
	}
	c.ops = append(c.ops, op)
}

// readSessions reads a list of sessions, each of which is a list of transactions with their events: a map with Read or
// Write, or one that says whether it is a write.
func (r *reader) readSessions(buf *bufio.Reader) error {
	edn := newEDN(buf, true)
	all, _, err := edn.next()
	if err != nil {
		return r.stop(&Broken{Line: edn.line, Err: err})
	}
	sessions, _ := orNothing(all).get("data")
	for s := range sessions.items {
		for t := range sessions.items[s].items {
			v := &sessions.items[s].items[t]
			committed, ok := v.get("committed")
			if !ok {
				committed, ok = v.get("success")
			}
			events, some := v.get("events")
			place := r.session(fmt.Sprint(s), edn.start, committed.text == "true")
			if !ok || !some {
				return r.stop(&Broken{Line: edn.start, Err: fmt.Errorf("%.80s is no transaction: want its events, and whether it committed", v.JSON())})
			}
			for i := range events.items {
				if err := r.sessionEvent(&r.pairs.calls[place], &events.items[i]); err != nil {
					return r.stop(&Broken{Line: edn.start, Err: err})
				}
			}
		}
	}
	return nil
}

func (r *reader) sessionEvent(c *call, v *value) error {
	write, plain := v.get("write")
	did := *v
	if !plain && v.kind == kindMap && len(v.items) == 2 {
		name, _ := v.items[0].name()
		write, did = value{text: fmt.Sprint(strings.EqualFold(name, "write"))}, v.items[1]
	}
	key, some := did.get("variable")
	val, found := did.get("version")
	if !found {
		val, found = did.get("value")
	}
	if !some || !found {
		return fmt.Errorf("%.80s is no event of a transaction: want {\"Read\":{\"variable\":0,\"version\":1}} or the same with \"Write\"", v.JSON())
	}
	text := ""
	if val.kind != kindNil {
		text = r.names.text(&val)
	}
	if ok, told := did.get("success"); !told || ok.text == "true" {
		c.did(write.text == "true", r.names.text(&key), text)
	}
	return nil
}
