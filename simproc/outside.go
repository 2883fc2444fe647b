package simproc

import (
	"encoding/binary"
	"path/filepath"
	"strings"
)

// A node's disk holds two directories: its data directory, and the temporary directory next to it.
// Faults and power losses never affect any other file, because that file belongs to the real machine.

// TempSuffix turns the path of a node's data directory into that of its temporary and home directory.
const TempSuffix = ".tmp"

// NameOnDisk returns a path relative to the data directory dir. A path in the temporary directory begins
// with $TMPDIR instead, and any other is unchanged.
func NameOnDisk(path, dir string) string {
	if name, ok := strings.CutPrefix(path+"/", dir+TempSuffix+"/"); ok {
		return filepath.Join("$TMPDIR", name)
	}
	return strings.TrimPrefix(path, dir+"/")
}

// FileAccess is a process's access to a file that may be outside its node's disk.
type FileAccess struct {
	// Path is the real and absolute path of the file, without symbolic links.
	Path string
	// Flags holds the flags with which the file is opened. It is O_WRONLY for the new name of a rename or
	// a link, and O_RDONLY for a read of a descriptor with O_RDWR and O_APPEND.
	Flags int
	// Size is the size of a file that is opened or read, in bytes.
	Size int64
	// Crosses is set if the file is moved to the node's disk, or gets hard links both on and outside it.
	Crosses bool
}

// The flags of a report for FileAccess.Crosses. The overlay of package syscall shares these values.
const (
	accessMovesIn = -1
	accessLinks   = -2
)

// noteAccess passes the report of an access to Command.OnFileAccess. Its data is:
//
//	[8] flags [8] size, path
func (n *Node) noteAccess(data []byte) {
	flags, size := int(binary.LittleEndian.Uint64(data)), int64(binary.LittleEndian.Uint64(data[8:]))
	n.hasLinkOutside = n.hasLinkOutside || flags == accessLinks
	if n.command.OnFileAccess != nil {
		path := n.w.cfg.Mounts.Real(string(data[16:]))
		n.command.OnFileAccess(FileAccess{Path: path, Flags: max(flags, 0), Size: size, Crosses: flags < 0})
	}
}
