// Package turnlog records what simulated processes report at the end of their turns. A trace hash
// shows that two runs differ, and their logs show in which turn they began to.
package turnlog

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// File is the name of the log in the directory of a run.
const File = "turns.gob"

// TurnsMax is the number of turns after which a log ends. A turn takes about 35 bytes in File.
const TurnsMax = 1 << 19

// Turn describes one turn of a process.
type Turn struct {
	// Node is the name of the process's node.
	Node string
	// At is the simulated time at which the turn began.
	At time.Duration
	// Timer is the time from At to the process's next timer.
	Timer time.Duration
	// Packets is a hash of the packets that the process has sent in the turn.
	Packets uint32
	// Draws is a hash of the number of its random draws so far.
	Draws uint32
	// Addresses is a hash of the addresses of its allocations so far.
	Addresses uint32
}

// Log holds the first turns of a run, in the order of their reports.
type Log struct {
	// Origin is the value of Turn.At at which the run's own clock starts.
	Origin time.Duration
	Turns  []Turn
}

// Write writes the log to File in dir.
func (l Log) Write(dir string) error {
	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(l); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, File), encoded.Bytes(), 0o644)
}

// read returns the log in the directory of a run.
func read(dir fs.FS) (l Log, err error) {
	encoded, err := fs.ReadFile(dir, File)
	if err != nil {
		return l, err
	}
	err = gob.NewDecoder(bytes.NewReader(encoded)).Decode(&l)
	return l, err
}

// FirstDifference describes the first turn that differs between the runs in two directories. It
// returns "" if their logs are equal. The error wraps fs.ErrNotExist if a run has no log.
func FirstDifference(recordedDir, replayedDir fs.FS) (string, error) {
	recorded, err := read(recordedDir)
	if err != nil {
		return "", err
	}
	replayed, err := read(replayedDir)
	if err != nil {
		return "", err
	}
	for i := range max(len(recorded.Turns), len(replayed.Turns)) {
		a, b := recorded.turn(i), replayed.turn(i)
		if a == b {
			continue
		}
		detail := "in its " + differences(a, b)
		if a.Node != b.Node || a.At != b.At {
			detail = "where the replay has " + b.name(recorded.Origin)
		}
		return fmt.Sprintf("the first turn that differs is %s, %s", a.name(recorded.Origin), detail), nil
	}
	return "", nil
}

// turn returns the turn with an index, or the zero value after the last one.
func (l Log) turn(index int) Turn {
	if index >= len(l.Turns) {
		return Turn{}
	}
	return l.Turns[index]
}

// name returns a phrase with the node of a turn, and its time since origin.
func (t Turn) name(origin time.Duration) string {
	if t.Node == "" {
		return "the end of the run"
	}
	return fmt.Sprintf("that of %s at %.3f s", t.Node, (t.At - origin).Seconds())
}

// differences lists the parts in which the reports of two turns differ.
func differences(a, b Turn) string {
	var parts []string
	add := func(differs bool, part string) {
		if differs {
			parts = append(parts, part)
		}
	}
	add(a.Packets != b.Packets, "packets")
	add(a.Timer != b.Timer, "next timer")
	add(a.Draws != b.Draws, "random draws")
	add(a.Addresses != b.Addresses, "memory addresses")
	return strings.Join(parts, ", ")
}
