package backup

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
)

const (
	// recordBytesMax is the maximum length of a record. The longest key and value take 1.4 MiB in base64.
	recordBytesMax = 2 << 20
	// lengthBytes is the size of each of the two lengths in a record.
	lengthBytes = 4
	// codecWorkers lets the work on a file overlap with the calls to the cluster.
	codecWorkers = 2
	// windowBytesMax limits the zstd window size, and thus the reader's memory use.
	windowBytesMax = 8 << 20
	// fileBufferSize is the size in bytes of the buffer for reading a compressed file.
	fileBufferSize = 256 << 10
)

// pair is one record of a data file. The tags are those of the files before version 4.
type pair struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

func (p pair) bytes() int64 { return int64(len(p.Key) + len(p.Value)) }

// fileWriter writes one data file under a temporary name, and renames it when it is complete.
type fileWriter struct {
	// dir is the backup's directory.
	dir string
	// file is the manifest entry. Its size and checksum are set by finish.
	file File
	// f is the temporary file, whose name ends in ".new".
	f *os.File
	// sum hashes the compressed bytes, so that sha256sum can verify the file.
	sum hash.Hash
	// compressor writes to both f and sum.
	compressor *zstd.Encoder
	// prefix is a buffer for the bytes that precede a value.
	prefix []byte
}

// newFileWriter creates the data file with the given index, counting from 0. The caller must call
// finish or abort.
func newFileWriter(dir string, number int) (*fileWriter, error) {
	w := &fileWriter{dir: dir, file: File{Name: fileName(number)}, sum: sha256.New()}
	var err error
	w.f, err = createPrivate(filepath.Join(dir, w.file.Name+tempSuffix))
	if err != nil {
		return nil, err
	}
	w.compressor, err = zstd.NewWriter(io.MultiWriter(w.f, w.sum),
		zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithEncoderConcurrency(codecWorkers),
		zstd.WithWindowSize(windowBytesMax/2))
	return w, err
}

// write appends pairs.
func (w *fileWriter) write(pairs []*kvrpcpb.KvPair) error {
	for _, p := range pairs {
		w.prefix = binary.BigEndian.AppendUint32(w.prefix[:0], uint32(len(p.GetKey())))
		w.prefix = binary.BigEndian.AppendUint32(w.prefix, uint32(len(p.GetValue())))
		w.prefix = append(w.prefix, p.GetKey()...)
		for _, part := range [...][]byte{w.prefix, p.GetValue()} {
			if _, err := w.compressor.Write(part); err != nil {
				return err
			}
		}
		w.file.add(Total{Pairs: 1, Bytes: int64(len(p.GetKey()) + len(p.GetValue()))})
	}
	return nil
}

// finish completes the file and makes it durable.
func (w *fileWriter) finish() (File, error) {
	err := w.compressor.Close()
	if info, errInfo := w.f.Stat(); errInfo == nil {
		w.file.Size = info.Size()
	}
	w.file.SHA256 = hex.EncodeToString(w.sum.Sum(nil))
	return w.file, commitFile(w.f, filepath.Join(w.dir, w.file.Name), err)
}

// abort closes and removes an incomplete file.
func (w *fileWriter) abort() {
	w.compressor.Close()
	w.f.Close()
	os.Remove(w.f.Name())
}

// read calls f for each pair in the file. It returns f's error, or an error if the file does not
// match the manifest. The checksum is known only at the end of the file, so f may receive pairs of
// a file that turns out to be corrupt. f must copy what it keeps of a pair.
func (entry File) read(dir string, f func(pair) error) error {
	path := filepath.Join(dir, entry.Name)
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("read backup file: %w; use another copy of the backup", err)
	}
	defer file.Close()

	sum := sha256.New()
	compressed := bufio.NewReaderSize(io.TeeReader(file, sum), fileBufferSize)
	records, err := zstd.NewReader(compressed,
		zstd.WithDecoderConcurrency(codecWorkers),
		zstd.WithDecoderMaxWindow(windowBytesMax),
		zstd.WithDecoderLowmem(true))
	if err != nil {
		return err
	}
	defer records.Close()

	corrupt := func(cause error) error {
		return fmt.Errorf("%s is corrupt or belongs to another backup: %w; use another copy of the backup", path, cause)
	}
	got, err := readPairs(records, strings.HasSuffix(entry.Name, linesSuffix), f)
	if _, malformed := errors.AsType[*corruptionError](err); malformed {
		return corrupt(err)
	}
	if err != nil {
		return err // from f
	}
	// Read to the end, so that the checksum covers any trailing bytes.
	if _, err := io.Copy(io.Discard, compressed); err != nil {
		return corrupt(err)
	}
	if got != entry.Total || hex.EncodeToString(sum.Sum(nil)) != entry.SHA256 {
		return corrupt(fmt.Errorf("checksum or totals differ from the manifest (read %d of %d pairs)",
			got.Pairs, entry.Pairs))
	}
	return nil
}

// corruptionError is the error for malformed file contents.
type corruptionError struct{ text string }

func (e *corruptionError) Error() string { return e.text }

// readPairs calls f for each pair in r. It returns f's error, or a *corruptionError if the input is
// malformed. hasLines selects the format before version 4.
func readPairs(r io.Reader, hasLines bool, f func(pair) error) (got Total, err error) {
	records := bufio.NewScanner(r)
	records.Buffer(make([]byte, recordBytesMax), recordBytesMax)
	if !hasLines {
		records.Split(splitRecords)
	}
	for records.Scan() {
		p, err := decodePair(records.Bytes(), hasLines)
		if err == nil {
			err = errors.Join(region.CheckKey(p.Key), region.CheckValue(p.Value))
		}
		if err != nil {
			return got, &corruptionError{text: fmt.Sprintf("pair %d: %v", got.Pairs+1, err)}
		}
		if err := f(p); err != nil {
			return got, err
		}
		got.add(Total{Pairs: 1, Bytes: p.bytes()})
	}
	if err := records.Err(); err != nil {
		return got, &corruptionError{text: err.Error()}
	}
	return got, nil
}

// splitRecords is the bufio.SplitFunc for records.
func splitRecords(data []byte, atEOF bool) (advance int, record []byte, err error) {
	if len(data) >= 2*lengthBytes {
		size := 2*lengthBytes + uint64(binary.BigEndian.Uint32(data)) + uint64(binary.BigEndian.Uint32(data[lengthBytes:]))
		if size <= uint64(len(data)) {
			return int(size), data[:size], nil
		}
	}
	if atEOF && len(data) > 0 {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return 0, nil, nil
}

// decodePair decodes a line, or a result of splitRecords. The pair may alias it.
func decodePair(record []byte, isLine bool) (p pair, err error) {
	if isLine {
		err = json.Unmarshal(record, &p)
		return p, err
	}
	keyBytes, content := binary.BigEndian.Uint32(record), record[2*lengthBytes:]
	return pair{Key: content[:keyBytes], Value: content[keyBytes:]}, nil
}
