package engine

import (
	"encoding/binary"
	"fmt"
	"path"
	"runtime"
	"strings"
)

// writerFrames is the number of stack frames that are recorded for each write.
const writerFrames = 4

// writers holds the innermost calls that last wrote each key since a simulated disk was opened. It
// omits user data and Raft entries, which are written too often and by few functions.
type writers map[string]*callStack

// callStack holds the innermost calls of a write. It is zero for a routine write; see record.
type callStack [writerFrames]uintptr

// record records the callers of Batch.Put. Unwinding the stack is expensive, so it omits them if
// the write is routine: that of an apply state after the application of log entries. It does nothing
// if w is nil.
func (w writers) record(key []byte, routine bool) {
	if w == nil || len(key) == 0 || key[0] == spaceData {
		return
	}
	calls := w[string(key)]
	if calls == nil {
		calls = &callStack{}
		w[string(key)] = calls
	}
	*calls = callStack{}
	if !routine {
		runtime.Callers(3, calls[:]) // skip Callers, record and Put
	}
}

// isRoutine reports whether key is the apply state of the region whose log entry b has applied last.
func (b *Batch) isRoutine(key []byte) bool {
	if len(b.sources) == 0 {
		return false
	}
	region, isRaftKey := DecodeRaftKey(key)
	return isRaftKey && key[raftKeyLen-1] == raftApplyState && region == b.sources[len(b.sources)-1].at.region
}

// LastWriter returns a phrase to append to a description of key, which names the function that
// last wrote the key, followed by its callers. It returns "" if the writer is unknown.
func (e *Engine) LastWriter(key []byte) string {
	calls, known := e.writers[string(key)]
	if !known {
		return ""
	}
	if *calls == (callStack{}) {
		return ", last written after the application of a log entry"
	}
	var names []string
	frames := runtime.CallersFrames(calls[:])
	for {
		frame, more := frames.Next()
		names = append(names, path.Base(frame.Function))
		if !more {
			break
		}
	}
	return ", last written by " + strings.Join(names, " from ")
}

// DescribeKey describes a key for a report.
func DescribeKey(key []byte) string {
	if region, ok := DecodeRaftKey(key); ok {
		kinds := map[byte]string{
			raftLog:        "an entry",
			raftHardState:  "the hard state",
			raftApplyState: "the apply state",
		}
		return fmt.Sprintf("%s of region %d (key %x)", kinds[key[raftKeyLen-1]], region, key)
	}
	if key[0] == spaceRegionState && len(key) == len(RegionStateKey(0)) {
		return fmt.Sprintf("the state of region %d", binary.BigEndian.Uint64(key[1:]))
	}
	kinds := map[byte]string{spacePD: "PD", spaceSpool: "snapshot", spaceData: "user"}
	return fmt.Sprintf("the %s key %.60q", kinds[key[0]], key[1:])
}
