package daemon

import (
	"fmt"
	"syscall"
)

// fileID returns a text that distinguishes a file from its copies. APFS never reuses an inode number.
func fileID(path string) string {
	var st syscall.Stat_t
	_ = syscall.Stat(path, &st) // the caller has just opened the file
	return fmt.Sprintln(st.Ino)
}
