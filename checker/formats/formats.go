package formats

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// Format is the name of a history file format.
type Format string

// Supported formats.
const (
	// Auto detects the format from the start of the file.
	Auto Format = "auto"
	// JSONL is Ordeal's own format.
	JSONL Format = "jsonl"
	// EDN holds Jepsen events or porcupine's key-value histories.
	EDN Format = "edn"
	// JSON holds the same events as EDN, in JSON.
	JSON Format = "json"
	// Records holds operations with call and return times, as porcupine represents them.
	Records Format = "records"
	// Log is a Jepsen log.
	Log Format = "log"
	// Sessions holds transactions in session order, as isolation checkers such as PolySI read them.
	Sessions Format = "sessions"
)

// ParseFormat parses the name of a format.
func ParseFormat(name string) (Format, error) {
	return oneOf("format", name, Auto, JSONL, EDN, JSON, Records, Log, Sessions)
}

// oneOf returns name if it is one of the valid values of an option.
func oneOf[S ~string](option, name string, valid ...S) (S, error) {
	if slices.Contains(valid, S(name)) {
		return S(name), nil
	}
	return "", fmt.Errorf("unknown %s %q: want one of %s", option, name, joinNames(valid, func(s S) string { return string(s) }))
}

// Broken is an error that marks where parsing of a file stopped.
type Broken struct {
	// Line counts from 1.
	Line int
	// Truncated is true if only the last line is incomplete, as after a crash of the writer.
	Truncated bool
	Err       error
}

func (b *Broken) Error() string { return fmt.Sprintf("line %d: %v", b.Line, b.Err) }

// Unwrap returns the underlying parse error.
func (b *Broken) Unwrap() error { return b.Err }

// Options specifies properties of a history that its files do not state. With the zero value, all
// of these properties are inferred.
type Options struct {
	Format Format
	Order  Order
	Values Values
	// Initial is the initial value of registers.
	Initial Initial
	// Fields maps nonstandard field names to their meanings.
	Fields Fields
	// Ops maps nonstandard operation names to their meanings.
	Ops Ops
	// Flags are the flags of `ordeal check` to include in suggested commands.
	Flags []string
}

// File is a parsed history from one or more files.
type File struct {
	Options
	// Broken is nil if the input was read completely.
	Broken *Broken
	// Skipped is the number of log lines that are not client operations.
	Skipped int
	// warnings holds warnings about how the input was interpreted.
	warnings []string
	// files holds the names of all input files.
	files     []string
	unchecked []Unchecked
	// initialInferred is set if initial values were inferred from reads. In that case the keys can
	// no longer be checked independently of each other.
	initialInferred bool
	// versioned is set if the operations carry per-key versions but no store-wide revisions.
	versioned bool
	// untimed is set if only the order of each client's transactions is known.
	untimed bool
	// rows counts the maps that were read. wholeOps is set if each map is a complete operation
	// rather than an event.
	rows     int
	wholeOps bool
	// model is the result of inferModelName. cachedShape and converted cache the results of shape
	// and history.
	model       string
	cachedShape Values
	converted   map[*Model]checker.Operations
	// ops holds the operations of a JSONL file. For all other formats, the operations are in the
	// calls field. unsorted is set if the unread part of a broken file may contain operations that
	// precede the ones that were read.
	ops *checker.Packed
	// lines has the line of each operation in ops.
	lines []int32
	calls []call
	// convertedCalls counts the calls that were converted to transactions and removed from calls.
	convertedCalls int
	txnHistory     *txn.History
	unsorted       bool

	names    interner
	prefixes prefixes
	txns     txnsSeen
}

// Len returns the number of operations read, or the number of transactions once they have been
// built.
func (f *File) Len() int {
	switch {
	case f.ops != nil && f.txnHistory != nil:
		return len(f.txnHistory.Txns)
	case f.ops != nil:
		return f.ops.Len()
	}
	return f.convertedCalls + len(f.calls)
}

// Source is one input of a history. Name identifies it in messages.
type Source struct {
	Name string
	io.Reader
}

// Read reads a history from a single input, with default options. See ReadAll.
func Read(r io.Reader, format Format) (*File, error) {
	return ReadAll([]Source{{"the file", r}}, Options{Format: format})
}

// reader reads the files of one history.
type reader struct {
	*File
	// requested is the requested format.
	requested Format
	// multiFile is set if there are several files.
	multiFile bool
	// file is the index of the current file.
	file    int32
	clients clients
	pairs   pairing
	// fieldCache caches the fields seen so far. outcomeInOutput is set if the output field holds the
	// outcome.
	fieldCache      map[string]*fieldName
	outcomeInOutput bool
	// wordCache caches the results of canonicalName.
	wordCache map[string]string
	// row is the current map.
	row row
	scalarCache
	// etcd holds the requests of all files, since one client may depend on another's writes.
	etcd []etcdRecord
	// packed holds the operations of a JSONL file. op is the operation being parsed, and opFields
	// maps field names to the fields of op.
	packed   checker.Packer
	op       checker.Op
	opFields map[string]any
}

// ReadAll reads one history from sources, up to the first malformed line. It returns an error if a
// reader fails or if a format is not recognized. Errors in the content are reported in File.Broken.
func ReadAll(sources []Source, opts Options) (*File, error) {
	f := &File{Options: opts, names: interner{known: map[string]internedText{}}, prefixes: prefixes{}}
	r := &reader{File: f, requested: opts.Format, multiFile: len(sources) > 1, fieldCache: map[string]*fieldName{}, wordCache: map[string]string{},
		clients: clients{indexes: map[client]int32{}}, pairs: pairing{open: map[int32][]int{}, last: map[int32]eventPos{}}}
	for _, s := range sources {
		f.files = append(f.files, s.Name)
	}
	for ; int(r.file) < len(sources) && f.Broken == nil; r.file++ {
		if err := r.read(sources[r.file]); err != nil && r.multiFile {
			return nil, fmt.Errorf("%s: %w", f.files[r.file], err)
		} else if err != nil {
			return nil, err
		}
	}
	err := r.finish()
	f.model = f.inferModelName()
	return f, err
}

// read reads one file.
func (r *reader) read(s Source) error {
	buf, format, err := openAndDetect(s.Reader, r.requested)
	if err != nil {
		return fmt.Errorf("read history: %w", err)
	}
	renames := slices.ContainsFunc(slices.Sorted(maps.Values(r.Fields)), func(means field) bool { return means != fieldIgnored })
	if format == Records || format == JSONL && (renames || len(r.Ops) > 0 || r.multiFile) {
		format = JSON // each line shows whether it is an event or a whole operation
	}
	if r.file > 0 && format != r.Format && r.Len()+r.pairs.events+len(r.etcd) > 0 {
		return fmt.Errorf("format is %s, but %s has format %s: all files must have the same format", format, r.files[0], r.Format)
	}
	r.Format = format
	switch format {
	case JSONL:
		r.opFields = nativeFields(&r.op)
		return r.recordParseError(newEDN(buf, true).each(r.readNativeOp))
	case EDN, JSON:
		return r.readMaps(s, newEDN(buf, format != EDN))
	case Sessions:
		if head, _ := buf.Peek(1); string(head) == "{" {
			return r.recordParseError(newEDN(buf, true).each(r.readSessions))
		}
		return r.readCalls(buf)
	default:
		return r.readLog(buf)
	}
}

// recordParseError stores a parse error in r.Broken, to record where parsing stopped. It returns an
// error only if reading from the input stream failed.
func (r *reader) recordParseError(err error) error {
	if err == nil || errors.As(err, &r.Broken) || errors.Is(err, io.EOF) {
		return nil
	}
	return fmt.Errorf("read history: %w", err)
}

// readMaps reads events or whole operations. If the size of the file is known, readMaps
// extrapolates the total number of calls from the part read so far and preallocates the slice,
// because growing a slice to a million calls wastes time and memory.
func (r *reader) readMaps(s Source, edn *ednReader) error {
	var size int64
	if file, ok := s.Reader.(fs.File); ok {
		if info, err := file.Stat(); err == nil {
			size = info.Size()
		}
	}
	return r.recordParseError(edn.each(func(v *value, line int) error {
		if calls := &r.pairs.calls; len(*calls) == cap(*calls) && len(*calls) > 10_000 && !r.multiFile {
			*calls = slices.Grow(*calls, max(len(*calls), int(1.05*float64(len(*calls))*float64(size)/float64(edn.consumed))))
		}
		return r.parseRow(v, line)
	}))
}

// finish pairs and orders the operations after all input has been read.
func (r *reader) finish() error {
	if r.Format == JSONL {
		r.ops = r.packed.Packed()
		r.rows = r.ops.Len()
		return nil
	}
	if err := r.addEtcd(); err != nil && r.Broken == nil {
		r.Broken = err
	}
	p := &r.pairs
	order, err := r.chooseOrder()
	if err == nil {
		err = r.recordParseError(p.finalize(order))
	}
	if err != nil {
		return err
	}
	if p.pipelined && p.ambiguous.line != 0 {
		r.skip(int(p.ambiguous.line), Unchecked{What: "the pairing of completions", CouldHide: true, CouldExplain: true,
			Reason: "a client has several indistinguishable operations in flight; give each its own :process"})
	}
	r.untimed, r.wholeOps = r.untimed || p.onlyCompletions, p.records
	r.unsorted = p.records || r.multiFile || p.indexes.isUnsorted() || p.times.isUnsorted() || p.ambiguous.line != 0
	if r.wholeOps && r.Format == JSON {
		r.Format = Records
	}
	r.calls, r.pairs.calls = r.pairs.calls, nil
	numbers, renamed := r.clients.assignNumbers(r.files)
	for i := range r.calls {
		c := &r.calls[i]
		if c.client = int32(numbers[c.client]); c.outcome == checker.Ok && slices.ContainsFunc(c.ops, lacksResult) {
			r.skipPart(c, c.f+".result", Unchecked{Reason: "the completion lacks the results of the reads", CouldHide: true})
		}
	}
	r.warn(renamed)
	r.readRevisions()
	return r.rejectUnknownOps()
}

// warn adds a warning, unless it is empty or a duplicate.
func (f *File) warn(what string) {
	if what != "" && !slices.Contains(f.warnings, what) {
		f.warnings = append(f.warnings, what)
	}
}

// Warnings returns warnings about how the input was interpreted.
func (f *File) Warnings() []string {
	if f.names.mixed != "" {
		return append(slices.Clone(f.warnings), fmt.Sprintf("%s occurs both as a string and as another type; the two are treated as equal", f.names.mixed))
	}
	return f.warnings
}
