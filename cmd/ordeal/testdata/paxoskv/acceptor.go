package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"sync"
)

// logFile has a line for each record: a checksum, a space, and JSON.
const logFile = "records"

// entry is the value that an acceptor has accepted for a key.
type entry struct {
	Value  value
	Ballot int
	// Writes counts the changes of the value.
	Writes int
}

// record is the durable state of an acceptor, or a change of that state.
type record struct {
	Promised int
	Entries  map[string]entry
}

// acceptor is a node's replica. One promise covers all keys.
type acceptor struct {
	// turn is held while a message is handled, and guards file.
	turn sync.Mutex
	file *os.File

	// mu is also held to change these fields, so that others can read them while the disk stalls.
	mu     sync.Mutex
	state  record
	writes int
}

// openAcceptor loads the log up to its first torn record. It then writes a new log, because after a
// crash or a failed sync, records can be readable without being durable.
func openAcceptor() *acceptor {
	a := &acceptor{state: record{Entries: map[string]entry{}}}
	data, err := os.ReadFile(logFile)
	if !errors.Is(err, fs.ErrNotExist) {
		must(err)
	}
	for line := range bytes.SplitSeq(data, []byte("\n")) {
		sum, text, _ := bytes.Cut(line, []byte(" "))
		var r record
		if string(sum) != checksum(text) || json.Unmarshal(text, &r) != nil {
			break
		}
		a.merge(r)
	}

	a.file, err = os.CreateTemp(".", logFile)
	must(err)
	a.persist(a.state)
	must(os.Rename(a.file.Name(), logFile))
	dir, err := os.Open(".")
	must(err)
	must(dir.Sync())
	must(dir.Close())
	return a
}

func checksum(text []byte) string { return fmt.Sprint(crc32.ChecksumIEEE(text)) }

// handle responds to either phase of Paxos. It promises each ballot only once, so that only one
// proposer can get a majority for it.
func (a *acceptor) handle(m message) reply {
	a.turn.Lock()
	defer a.turn.Unlock()
	if m.Ballot < a.state.Promised || (m.Ballot == a.state.Promised && m.Type == prepareMessage) {
		return reply{Promised: a.state.Promised}
	}
	change := record{Promised: m.Ballot, Entries: m.Entries}
	a.persist(change)
	a.merge(change)
	entries := map[string]entry{}
	for _, key := range m.Keys {
		entries[key] = a.state.Entries[key]
	}
	return reply{OK: true, Entries: entries}
}

// persist appends a record to the log, and syncs it.
func (a *acceptor) persist(r record) {
	text, err := json.Marshal(r)
	must(err)
	_, err = fmt.Fprintf(a.file, "%s %s\n", checksum(text), text)
	must(err)
	must(a.file.Sync())
}

// merge applies a record to the state in memory.
func (a *acceptor) merge(r record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.state.Promised = r.Promised
	for key, e := range r.Entries {
		a.writes += e.Writes - a.state.Entries[key].Writes
		a.state.Entries[key] = e
	}
}

// totalWrites returns the number of writes that the replica reflects.
func (a *acceptor) totalWrites() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.writes
}
