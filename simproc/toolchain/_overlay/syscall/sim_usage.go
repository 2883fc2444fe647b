package syscall

import _ "unsafe" // for go:linkname

// simAppendCreators is implemented and documented in the overlay of package runtime.
//
//go:linkname simAppendCreators runtime.simAppendCreators
func simAppendCreators(list []byte) []byte

// simReportUsage sends the resources that the program uses. The data is [8]descriptors, and then the
// creator of each goroutine, followed by a zero byte.
func simReportUsage() {
	simHold(true)
	defer simHold(false)
	data := make([]byte, 8)
	simPut64(data, uint64(simCountDescriptors()))
	simSend(simUsage, 0, 0, simAddress{ip: SimIP}, 0, simAppendCreators(data))
}

// simCountDescriptors returns the number of the program's open descriptors.
func simCountDescriptors() (open int) {
	// The kernel assigns the lowest free number, so only a long gap ends the search.
	for fd, last := simFirstDescriptor, simFirstDescriptor; fd < last+simDescriptorsMax; fd++ {
		if _, _, err := simKernel(SYS_FCNTL, uintptr(fd), F_GETFD, 0, 0, 0, 0); err == 0 {
			open++
			last = fd
		}
	}

	// The simulated disk has descriptors of its own.
	for _, f := range simFiles {
		for ; f != nil; f = f.next {
			if f.fd >= 0 {
				open--
			}
		}
	}
	for i := range simNames {
		if simNames[i].old.fd >= 0 {
			open--
		}
	}
	return open
}
