package syscall

// simErrorTrap makes one file operation fail. See simproc.ErrorTrap.
var simErrorTrap struct {
	simTrapData
	errno Errno
	// dir is the directory within which operations can fail.
	dir string
}

// simSetErrorTrap decodes the data of a simErrorIs packet, which simproc.ErrorTrap.encode has produced.
func simSetErrorTrap(b []byte) {
	t := &simErrorTrap
	t.errno = Errno(b[0])
	b = b[1:]
	t.dir = string(b[:clen(b)])
	t.decode(b[len(t.dir)+1:])
}

// simLoadErrorTrap sets the trap that the environment has in hexadecimal digits, if any. A packet would
// arrive only after the first turn, in which a program may read all of its files.
func simLoadErrorTrap() {
	digits, _ := Getenv("SIM_ERROR_TRAP")
	if digits == "" {
		return
	}
	data := make([]byte, len(digits)/2)
	for i, c := range []byte(digits) {
		value := c - '0'
		if c >= 'a' {
			value = c - 'a' + 10
		}
		data[i/2] = data[i/2]<<4 | value
	}
	simSetErrorTrap(data)
}

// simMayFail reports whether the trap is set for a type of operation.
func simMayFail(op int) bool { return simErrorTrap.ops&(1<<op) != 0 }

// simFail returns the error with which an operation must fail without any effect, or 0. It reports an error
// to the scheduler, and removes the trap. It must precede simBefore, which dates the operation.
func simFail(op int, path string) Errno {
	t := &simErrorTrap
	isTemporary := simIsWithin(path, simTempDir)
	if !simMayFail(op) || !(isTemporary || simIsWithin(path, t.dir)) || simIsOutside(path) || simIsOutput(path) {
		return 0
	}
	last := simLastOp(op, path)
	idle := simNow() - *last
	if op == simOpRead || op == simOpOpen { // these have no simBefore
		*last = simNow()
	}
	name := "."
	if isTemporary {
		name = "$TMPDIR" + path[len(simTempDir):]
	} else if path != t.dir {
		name = path[len(t.dir)+1:]
	}
	if !t.selects(op, path, idle) || t.skips(simPointAt, op, name) {
		return 0
	}

	t.ops = 0
	simHold(true)
	defer simHold(false)
	simSend(simFailed, 0, 0, simAddress{ip: SimIP}, 0, []byte(simPointAt+simOpNames[op]+name))
	return t.errno
}

// simIsWithin reports whether a path is that of a directory, or of a file below it.
func simIsWithin(path, dir string) bool {
	return path == dir || (len(path) > len(dir) && path[:len(dir)] == dir && path[len(dir)] == '/')
}

// simFailDescriptor is simFail for an operation on a descriptor. It also reports the reads outside the disk.
func simFailDescriptor(op, fd int) Errno {
	if d := simDescribed(fd); op == simOpRead && d.isOutside && d.flags&O_APPEND != 0 {
		simReportOpenFile(fd, O_RDONLY)
	}
	if !simMayFail(op) {
		return 0
	}
	if f := simDescribed(fd).file; f != nil {
		return simFail(op, f.path)
	}
	simHold(true)
	defer simHold(false)
	return simFail(op, simPathOf(fd))
}

// simFailOpen is simFail for the opening of a file or a directory that exists.
func simFailOpen(dir int, name *byte) Errno {
	if !simMayFail(simOpOpen) {
		return 0
	}
	simHold(true)
	defer simHold(false)
	path := simResolve(dir, name)
	if simIsOutside(path) || !simExists(path) || simLeadsOutside(dir, name) {
		return 0
	}
	return simFail(simOpOpen, path)
}

// failWrite is simFail for a write of n bytes at an offset, and returns how many of them may be written.
// Half of the failed writes that span pages store a prefix. As on Linux, it ends with a page, and the error
// follows when the program writes the rest. A log may rely on that to recognize a torn record.
func (f *simFile) failWrite(offset int64, n int) (int, Errno) {
	if err := f.nextWriteError; err != 0 {
		f.nextWriteError = 0
		return 0, err
	}
	err := simFail(simOpWrite, f.path)
	firstPage, lastPage := offset/simPage, (offset+int64(n)-1)/simPage
	if err != 0 && lastPage > firstPage && simDraw()%2 == 0 {
		f.nextWriteError = err
		failedPage := lastPage - int64(simDraw()%uint64(lastPage-firstPage))
		return int(failedPage*simPage - offset), 0
	}
	return n, err
}
