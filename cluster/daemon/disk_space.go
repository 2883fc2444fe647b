package daemon

import "syscall"

// diskSize returns the size in bytes of the file system that holds dir, or 0 if it is unknown.
func diskSize(dir string) uint64 {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0
	}
	return st.Blocks * uint64(st.Bsize)
}

const (
	// reserveDivisor makes a store reserve 1/reserveDivisor of its disk, within the bounds below.
	reserveDivisor = 20
	// reserveBytesMin covers the memtables, the entries in flight, and a small compaction.
	reserveBytesMin = 128 << 20
	// reserveBytesMax covers the largest compactions.
	reserveBytesMax = 1 << 30
	// reserveDivisorMin leaves most of a tiny disk to the data.
	reserveDivisorMin = 3
)

// reserveBytes returns the free space at which a store stops adding data, given the size of its
// disk, which is 0 if it is unknown.
func reserveBytes(diskBytes uint64) uint64 {
	if diskBytes == 0 {
		return reserveBytesMin
	}
	return min(max(diskBytes/reserveDivisor, reserveBytesMin), reserveBytesMax, diskBytes/reserveDivisorMin)
}
