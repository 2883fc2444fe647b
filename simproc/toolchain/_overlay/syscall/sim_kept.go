package syscall

import "unsafe"

// The page cache outlives a process, so its unsynced writes can still be lost in a later power
// failure. The undo state is therefore passed to the node's next process through a file. Directory
// changes are considered durable.

// simKeptFile is the path of the file with the undo state.
var simKeptFile string

// simEnds is the timer value in a process's last report. Any later output is read after the process
// exits.
const simEnds = 1

// simEnd is called before the process exits for any reason. Pending packets are still sent.
func simEnd() {
	simHold(true)
	simCollectStores()
	simKeepUnsynced()
	simCloseConnections()
	simReport(simEnds)
}

// simKeepUnsynced writes the undo state of all files to simKeptFile. It panics if it cannot,
// because a later power loss would silently lose less than it should.
func simKeepUnsynced() {
	if simKeptFile == "" || len(simWritten) == 0 {
		return
	}
	simCommit(simNamesGone + len(simNames))
	var out []byte
	for _, f := range simWritten {
		out = f.keep(out)
	}
	fd, err := simPathCall(simLegacyOpen, simKeptFile, O_CREAT|O_TRUNC|O_WRONLY|O_CLOEXEC, 0o600)
	for err == 0 && len(out) > 0 {
		var n uintptr
		n, _, err = simKernel(SYS_WRITE, fd, uintptr(unsafe.Pointer(&out[0])), uintptr(len(out)), 0, 0, 0)
		out = out[n:]
	}
	if err != 0 {
		panic("simproc: save unsynced state: " + err.Error())
	}
}

// keep serializes a file's undo state, unless the file is unlinked. Its modification time detects
// later changes.
func (f *simFile) keep(out []byte) []byte {
	var st Stat_t
	f.drop(f.writtenBack())
	simKernel(SYS_FSTAT, uintptr(f.fd), uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	if len(f.changes)+len(f.lost) == 0 || st.Nlink == 0 {
		return out
	}

	// Give the real file the simulated time, which simLoadFile compares. Any real write replaces
	// it.
	times := [2]Timespec{
		{Sec: f.modified / 1e9, Nsec: f.modified % 1e9}, // access
		{Sec: f.modified / 1e9, Nsec: f.modified % 1e9}, // modification
	}
	simKernel(SYS_UTIMENSAT, uintptr(f.fd), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)

	out = simAppend(out, simPathOf(f.fd), f.modified, int64(len(f.changes)), int64(len(f.lost)))
	for i := range f.changes {
		out = f.changes[i].keep(out)
	}
	for _, l := range f.lost {
		out = simAppend(out, string(l.old), l.number)
	}
	return out
}

// keep serializes a change.
func (c *simChange) keep(out []byte) []byte {
	var cut, erases int64
	if c.cut {
		cut = 1
	}
	if c.erases {
		erases = 1
	}
	mark := ""
	if c.unforgiven {
		mark = "unforgiven"
	}
	out = simAppend(out, mark, c.at, c.offset, c.end, c.size, cut, erases, int64(len(c.old)))
	for _, p := range c.old {
		out = simAppend(out, string(p.data), p.offset)
	}
	return out
}

// load is the inverse of keep.
func (c *simChange) load(in *[]byte) {
	var cut, erases, pieces int64
	mark := simTake(in, &c.at, &c.offset, &c.end, &c.size, &cut, &erases, &pieces)
	c.unforgiven = len(mark) > 0
	c.cut = cut != 0
	c.erases = erases != 0
	c.old = make([]simPiece, pieces)
	for i := range c.old {
		c.old[i].data = simTake(in, &c.old[i].offset)
	}
}

// simAppend serializes a string and integers. The layout is [8]number for each integer, [8]length,
// text.
func simAppend(out []byte, text string, numbers ...int64) []byte {
	var b [8]byte
	for _, n := range append(numbers, int64(len(text))) {
		simPut64(b[:], uint64(n))
		out = append(out, b[:]...)
	}
	return append(out, text...)
}

// simTake is the inverse of simAppend.
func simTake(in *[]byte, numbers ...*int64) []byte {
	var size int64
	for _, n := range append(numbers, &size) {
		*n = int64(simGet64(*in))
		*in = (*in)[8:]
	}
	text := (*in)[:size:size]
	*in = (*in)[size:]
	return text
}

// simLoadUnsynced loads the undo state of the node's previous process. It removes the file, so that
// the state is never applied twice.
func simLoadUnsynced() {
	fd, err := simPathCall(simLegacyOpen, simKeptFile, O_RDONLY|O_CLOEXEC, 0)
	if err != 0 {
		return
	}
	var st Stat_t
	simKernel(SYS_FSTAT, fd, uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	in := make([]byte, st.Size+1)
	for got := 0; got < int(st.Size); {
		n, _, err := simKernel(SYS_READ, fd, uintptr(unsafe.Pointer(&in[got])), uintptr(len(in)-got), 0, 0, 0)
		if err != 0 || n == 0 {
			panic("simproc: cannot read unsynced state")
		}
		got += int(n)
	}
	simKernel(SYS_CLOSE, fd, 0, 0, 0, 0, 0)
	simPathCall(simLegacyUnlink, simKeptFile, 0, 0)
	for in = in[:st.Size]; len(in) > 0; {
		simLoadFile(&in)
	}
}

// simLoadFile consumes one result of keep from in. It discards the state if the file is gone or was
// modified in the meantime, since the saved bytes would no longer fit its content.
func simLoadFile(in *[]byte) {
	var modified, changes, lost int64
	path := string(simTake(in, &modified, &changes, &lost))
	kept := simFile{changes: make([]simChange, changes), lost: make([]simLostPage, lost)}
	for i := range kept.changes {
		c := &kept.changes[i]
		c.load(in)
		kept.resized = kept.resized || c.cut || c.grows()
	}
	for i := range kept.lost {
		kept.lost[i].old = simTake(in, &kept.lost[i].number)
	}

	fd, err := simPathCall(simLegacyOpen, path, O_RDONLY|O_CLOEXEC, 0)
	if err != 0 {
		return
	}
	var st Stat_t
	simKernel(SYS_FSTAT, fd, uintptr(unsafe.Pointer(&st)), 0, 0, 0, 0)
	if st.Mtim.Nano() == modified {
		if f := simRemember(int(fd)); f != nil {
			f.changes, f.lost, f.resized, f.modified, f.listed = kept.changes, kept.lost, kept.resized, modified, true
			simWritten = append(simWritten, f)
		}
	}
	simKernel(SYS_CLOSE, fd, 0, 0, 0, 0, 0)
}
