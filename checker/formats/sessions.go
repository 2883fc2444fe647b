package formats

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strings"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// Isolation checkers use histories of sessions. Transactions are ordered within a session, and
// there is no other timing information. PolySI, Plume, IsoVista and AWDIT read lines of the form
// r(key,value,session,transaction) and w(…), in which transaction -1 is aborted. dbcop uses a JSON
// list of sessions.

// microOpLine matches one micro-operation. Its groups are r or w, the key, the value, the session
// and the transaction.
var microOpLine = regexp.MustCompile(`^([rw])\((-?\d+),(-?\d+),(-?\d+),(-?\d+)\)$`)

// readMicroOpLines reads one micro-operation per line. Lines with the same session and transaction
// number form one transaction, even if they are not adjacent. It returns the position of the first
// invalid line, or nil.
func (r *reader) readMicroOpLines(buf io.Reader) *Broken {
	type txnID struct {
		session string
		number  string
	}
	txns := map[txnID]*call{}
	return eachLine(buf, func(line string, n int) error {
		m := microOpLine.FindStringSubmatch(strings.TrimSpace(line))
		if m == nil && r.skipText(line, n) {
			return nil
		}
		if m == nil {
			return fmt.Errorf("invalid line %.60q: want r(key,value,session,transaction) or w(…)",
				strings.TrimSpace(line))
		}
		id := txnID{session: m[4], number: m[5]}
		// Aborted transactions all have the number -1, so each of their lines is a transaction of
		// its own.
		aborted := id.number == "-1"
		if txns[id] == nil || aborted {
			txns[id] = r.addSessionTxn(id.session, n, !aborted)
		}
		key := r.names.text(&value{kind: kindAtom, text: m[2]})
		val := r.names.text(&value{kind: kindAtom, text: m[3]})
		txns[id].addMicroOp(m[1] == "w", key, val)
		return nil
	})
}

// addSessionTxn appends a transaction to the named session. The transaction is empty and already
// complete; the caller adds its micro-operations. The file is marked as untimed.
func (r *reader) addSessionTxn(name string, line int, committed bool) *call {
	client := r.clientOf(new(stringOf("c"+name)), typeInvoke, txnWord, line)
	c := newCall(&event{
		word:     txnWord,
		client:   client,
		value:    nilValue,
		ops:      []txn.Op{},
		eventPos: eventPos{time: none, index: int32(r.events), line: int32(line), file: r.file},
	})
	// The indexes only preserve the order of the file. They do not imply a real-time order.
	r.untimed = true
	c.returnPos = c.invokePos
	c.returnPos.index++
	c.outcome = checker.Ok
	if !committed {
		c.outcome = checker.Failed
	}
	r.record(c)
	return c
}

// addMicroOp appends a read or a write to a transaction. A read of "" means that the key was
// absent.
func (c *call) addMicroOp(wrote bool, key, val string) {
	op := txn.Op{Kind: txn.Read, Key: key, Known: c.outcome == checker.Ok}
	if wrote {
		op = txn.Op{Kind: txn.Write, Key: key, Value: val}
	} else if val != "" {
		op.Saw = []string{val}
	}
	c.ops = append(c.ops, op)
}

// sessionsLayout lists the fields of dbcop's transactions.
var sessionsLayout = layout{
	"events": layout{
		"Read":  layout{}.with(accessFields),
		"Write": layout{}.with(accessFields),
	}.with("write " + accessFields),
}.with("committed success")

// accessFields lists the fields of one of dbcop's reads or writes.
const accessFields = "variable version value success"

// readSessions reads dbcop's list of sessions, each of which is a list of transactions with their
// events. The sessions are named by their indexes. An event with "success": false had no effect and
// is omitted.
func (r *reader) readSessions(v *value, source string, line int) error {
	for i := 0; v.kind == kindMap && i < len(v.items); i += 2 {
		if name := v.items[i].text; name != "data" {
			r.skip(line, Unchecked{Text: "the fields next to the sessions", Reason: "they describe the run"})
		}
	}
	r.skipOutside(sessionsLayout, v.at("data"), line, source)
	for s, session := range v.at("data").items {
		for _, t := range session.items {
			committed := cmp.Or(t.get("committed"), t.at("success"))
			if !committed.isBool() || t.at("events").kind != kindList {
				return fmt.Errorf("invalid transaction %.80s: want its events and whether it committed", &t)
			}
			c := r.addSessionTxn(fmt.Sprint(s), line, committed.text == "true")
			for _, e := range t.at("events").items {
				// Older versions of dbcop have a flat event with a boolean field "write".
				access := cmp.Or(e.get("Read"), e.get("Write"), &e)
				key := access.get("variable")
				val := cmp.Or(access.get("version"), access.get("value"))
				if !orNilValue(key).isName() || val == nil {
					return fmt.Errorf(
						`invalid event %.80s: want {"Read":{"variable":0,"version":1}} or the same with "Write"`, &e)
				}
				if access.at("success").text != "false" {
					wrote := e.get("Write") != nil || e.at("write").text == "true"
					c.addMicroOp(wrote, r.names.text(key), r.names.key(val))
				} else {
					r.skip(line, Unchecked{Text: "failed operations", Reason: "they had no effect"})
				}
			}
		}
	}
	return nil
}
