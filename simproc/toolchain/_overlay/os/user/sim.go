// Package user is patched to give a simulated process the same user on every machine. Loggers such
// as glog look it up during their initialization.
package user

import (
	"os"
	"strconv"
	"unsafe"
)

//go:linkname simStarted runtime.simStarted
func simStarted() bool

// simDigits is the memory of the two IDs, whose lengths must not affect the heap.
var simDigits [2][len("4294967295")]byte

// simSetCurrent fills the cache of Current without reading /etc/passwd. The IDs are the real ones,
// because the real kernel checks permissions.
func simSetCurrent() {
	cache.u = &User{
		Uid:      simFormatID(simDigits[0][:], os.Getuid()),
		Gid:      simFormatID(simDigits[1][:], os.Getgid()),
		Username: "nobody",
		HomeDir:  os.Getenv("HOME"),
	}
}

// simFormatID returns a string that shares the memory of digits.
func simFormatID(digits []byte, id int) string {
	digits = strconv.AppendInt(digits[:0], int64(id), 10)
	return unsafe.String(&digits[0], len(digits))
}
