package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// MarkName is the name of the file that holds the mark.
const MarkName = "turns-synced"

// mark records that all records up to synced are durable.
type mark struct {
	synced uint64
	// count increases with each mark, to identify the later of two.
	count uint64
}

// Marks alternate between two offsets in the file, so that a torn write leaves the previous mark
// intact.
const (
	markBytes  = 20
	markCopies = 2
)

// encode returns the two fields (8 bytes each, little-endian), followed by their CRC-32C.
func (m mark) encode() []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, markBytes), m.synced)
	b = binary.LittleEndian.AppendUint64(b, m.count)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeMark returns the latest valid mark in content, or the zero value if there is none.
func decodeMark(content []byte) (latest mark) {
	for ; len(content) >= markBytes; content = content[markBytes:] {
		m := mark{synced: binary.LittleEndian.Uint64(content), count: binary.LittleEndian.Uint64(content[8:])}
		valid := crc32.Checksum(content[:16], castagnoli) == binary.LittleEndian.Uint32(content[16:])
		if valid && m.count > latest.count {
			latest = m
		}
	}
	return latest
}

// markWriter writes marks.
type markWriter struct {
	// file is nil if the log is only being scanned and has no mark file.
	file File
	// last is the latest mark that was read or written.
	last mark
}

// openMark opens the mark file in dir, creating it if necessary, and reads the latest mark. The
// file stays open.
func openMark(dir Dir) (m markWriter, err error) {
	m.file, err = dir.Open(MarkName)
	if err != nil {
		return m, err
	}
	content := make([]byte, markBytes*markCopies)
	n, err := m.file.ReadAt(content, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return m, errors.Join(fmt.Errorf("wal: sync mark: %w", err), m.file.Close())
	}
	m.last = decodeMark(content[:n])
	return m, nil
}

// openExistingMark is like openMark, but does not create the file. A missing file proves nothing
// about the synced records, just like an empty one.
func openExistingMark(dir Dir) (markWriter, error) {
	names, err := dir.List()
	if err != nil {
		return markWriter{}, fmt.Errorf("wal: list files: %w", err)
	}
	if !slices.Contains(names, MarkName) {
		return markWriter{}, nil
	}
	return openMark(dir)
}

// close closes the file, if there is one, without syncing it.
func (m *markWriter) close() error {
	if m.file == nil {
		return nil
	}
	return m.file.Close()
}

// write records that all records up to synced are durable. It overwrites the older of the two
// marks, and does not sync the file.
func (m *markWriter) write(synced uint64) error {
	m.last = mark{synced: synced, count: m.last.count + 1}
	offset := int64(m.last.count % markCopies * markBytes)
	if _, err := m.file.WriteAt(m.last.encode(), offset); err != nil {
		return fmt.Errorf("wal: sync mark: %w", err)
	}
	return nil
}
