package syscall

import "unsafe"

// Programs preallocate files of gigabytes that hold little data. Content is therefore read and
// saved as pieces that omit the zeros, so that time and memory are proportional to the data.

// simPiece is the content of a range of a file that lies within one page.
type simPiece struct {
	offset int64
	data   []byte
}

var (
	// simChunk is the read buffer of simEachPiece.
	simChunk [16 * simPage]byte
	// simZeros must not be modified.
	simZeros [simPage]byte
)

// simEachPiece calls visit, in order, for the pieces that hold all nonzero bytes in [from, to) of a
// file. Their data is valid only during the call. The caller must have called simHold.
//
// Holes are skipped, but the pieces are independent of them, because their presence depends on the
// real file system and its cache.
func simEachPiece(fd int, from, to int64, visit func(simPiece)) {
	const seekData = 3
	for from < to {
		if to-from > int64(len(simChunk)) {
			data, _, err := simKernel(SYS_LSEEK, uintptr(fd), uintptr(from), seekData, 0, 0, 0)
			if err == ENXIO || (err == 0 && int64(data) >= to) {
				return
			}
			if err == 0 {
				from = max(from, simPageStart(int64(data)))
			}
		}
		size := min(to, simPageStart(from)+int64(len(simChunk))) - from
		got, _, err := simKernel(SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&simChunk)),
			uintptr(size), uintptr(from), 0, 0)
		simMust("read a file", err)
		for b := simChunk[:got]; len(b) > 0; {
			n := min(len(b), int(simPage-from%simPage))
			if data := simTrimZeros(b[:n]); len(data) > 0 {
				visit(simPiece{offset: from, data: data})
			}
			b = b[n:]
			from += int64(n)
		}
		if int64(got) < size {
			return
		}
	}
}

// simTrimZeros returns at most a page of bytes without their trailing zeros. It is nosplit because
// the number of its calls depends on the holes, so it must not grow the stack.
//
//go:nosplit
func simTrimZeros(b []byte) []byte {
	const stride = 64
	for len(b) >= stride && [stride]byte(b[len(b)-stride:]) == [stride]byte(simZeros[:]) {
		b = b[:len(b)-stride]
	}
	for len(b) > 0 && b[len(b)-1] == 0 {
		b = b[:len(b)-1]
	}
	return b
}

// simPageStart returns the start of the page that contains an offset.
func simPageStart(offset int64) int64 { return offset / simPage * simPage }

// clone returns a piece with a copy of the data.
func (p simPiece) clone() simPiece {
	return simPiece{offset: p.offset, data: append([]byte(nil), p.data...)}
}

// writeTo writes the piece to a file.
func (p simPiece) writeTo(fd int) {
	n, _, err := simKernel(SYS_PWRITE64, uintptr(fd), uintptr(unsafe.Pointer(&p.data[0])),
		uintptr(len(p.data)), uintptr(p.offset), 0, 0)
	if err == 0 && int(n) < len(p.data) {
		err = ENOSPC
	}
	simMust("restore the content of a file", err)
}

// simPieceIn returns the piece of a page from a sorted list. Its data is empty if there is none.
func simPieceIn(pieces []simPiece, page int64) simPiece {
	for len(pieces) > 0 {
		middle := len(pieces) / 2
		switch found := pieces[middle].offset / simPage; {
		case found < page:
			pieces = pieces[middle+1:]
		case found > page:
			pieces = pieces[:middle]
		default:
			return pieces[middle]
		}
	}
	return simPiece{offset: page * simPage}
}

// simMust panics if a system call of the model itself has failed, because the files may then be in
// a state that no disk could have. The scheduler reports the panic as an error of Ordeal.
func simMust(operation string, err Errno) {
	if err != 0 {
		panic("simulated disk: " + operation + ": " + err.Error())
	}
}
