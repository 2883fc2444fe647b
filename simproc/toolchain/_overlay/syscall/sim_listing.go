package syscall

import "unsafe"

// ext4 lists a directory in the order of a hash with a key of each file system, and others list it by
// age. The simulated kernel uses a fixed hash. The alphabet would hide the bugs of programs that
// forget to sort.

// simListed is an entry of a directory.
type simListed struct {
	hash uint64
	// record is a Dirent that ends after its name.
	record []byte
}

// simListings holds the entries that each descriptor has yet to return. An element is nil until the
// first read, and after a seek.
var simListings [][]simListed

// simReadDirectory implements getdents64.
func simReadDirectory(fd int, buffer *byte, size int) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	if uint(fd) >= uint(len(simListings)) || simListings[fd] == nil {
		records, err := simReadRecords(fd)
		if err != 0 {
			return 0, err
		}
		for len(simListings) <= fd {
			simListings = append(simListings, nil)
		}
		simListings[fd] = simSortRecords(records)
	}
	used := 0
	left := simListings[fd]
	for len(left) > 0 && used+len(left[0].record) <= size {
		used += copy(unsafe.Slice(buffer, size)[used:], left[0].record)
		left = left[1:]
	}
	simListings[fd] = left
	if used == 0 && len(left) > 0 {
		return 0, EINVAL
	}
	return uintptr(used), 0
}

// simForgetListing makes the next read of a directory ask the real kernel.
func simForgetListing(fd int) {
	if uint(fd) < uint(len(simListings)) {
		simListings[fd] = nil
	}
}

// simReadRecords returns the remaining records of a directory. Its allocations depend only on their
// total size, and not on their order.
func simReadRecords(fd int) ([]byte, Errno) {
	const recordMax = int(unsafe.Sizeof(Dirent{}))
	records := make([]byte, 2*recordMax)
	for used := 0; ; {
		if len(records)-used < recordMax {
			larger := make([]byte, 2*len(records))
			copy(larger, records)
			records = larger
		}
		free := records[used:]
		n, _, err := simKernel(SYS_GETDENTS64, uintptr(fd), uintptr(unsafe.Pointer(&free[0])),
			uintptr(len(free)), 0, 0, 0)
		if err != 0 || n == 0 {
			return records[:used], err
		}
		used += int(n)
	}
}

// simSortRecords returns the entries in the order of their hashes, and never nil. It is a Shell sort,
// because the depth of a recursion, and thus the growth of the stack, would depend on the real order.
func simSortRecords(records []byte) []simListed {
	const (
		sizeOffset = unsafe.Offsetof(Dirent{}.Reclen)
		nameOffset = unsafe.Offsetof(Dirent{}.Name)
	)
	entries := []simListed{}
	for len(records) > 0 {
		size := *(*uint16)(unsafe.Pointer(&records[sizeOffset]))
		entry := simListed{record: records[:size]}
		name := entry.record[nameOffset:]
		for _, c := range name[:clen(name)] {
			entry.hash = (entry.hash + uint64(c)) * 0x9e3779b97f4a7c15
		}
		entries = append(entries, entry)
		records = records[size:]
	}
	for gap := len(entries); gap > 1; {
		gap = gap/3 + 1
		for next := gap; next < len(entries); next++ {
			for i := next; i >= gap && entries[i].hash < entries[i-gap].hash; i -= gap {
				entries[i], entries[i-gap] = entries[i-gap], entries[i]
			}
		}
	}
	return entries
}
