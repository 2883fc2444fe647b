package daemon

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// fileID returns a text that distinguishes a file from its copies. Inode numbers are reused, so it
// includes the time of the file's creation. The parts that the system does not report are zero.
func fileID(path string) string {
	var st unix.Statx_t
	_ = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &st)
	return fmt.Sprintln(st.Ino, st.Btime.Sec, st.Btime.Nsec)
}
