package formats

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Source is one input of a history. Name identifies it in messages.
type Source struct {
	Name string
	io.Reader
}

// Read reads a history from a single input, with default options. See ReadAll.
func Read(r io.Reader, format Format) (*File, error) {
	return ReadAll([]Source{{Name: "the file", Reader: r}}, Options{Format: format})
}

// reader reads the files of one history.
type reader struct {
	*File
	// file is the index of the current file.
	file int32
	// clients holds the clients of all files, in order of first appearance.
	clients []*client
	// clientsByName indexes clients. It is never iterated.
	clientsByName map[clientName]*client
	pairing
	// fieldCache caches the results of lookupField.
	fieldCache map[string]*fieldName
	// outcomeInOutput is set once an output field has held the outcome instead of a result.
	outcomeInOutput bool
	// wordCache caches the results of wordOf.
	wordCache map[string]*word
	// causeCache caches the results of causeOfText.
	causeCache map[string]cause
	// headers holds the maps that precede the first operation.
	headers []header
	// hasUnknownOps is set if the name of an operation may be missing from the table.
	hasUnknownOps bool
	// row is the current map.
	row row
	// nextOrdinal is the ordinal of the next map.
	nextOrdinal int32
	// sharesLines is set if two maps begin in the same line.
	sharesLines bool
	// scalarCache clones the values that outlive the current map.
	scalarCache
	// etcd holds the requests of all files, since one client may depend on another's writes.
	etcd []*etcdRecord
	// nemesis holds the lines of the nemesis, before they are paired.
	nemesis []nemesisOp
	// nodeIDs maps the names of nodes in the file to their IDs. It is never iterated.
	nodeIDs map[string]world.NodeID
	// packed holds the operations of a JSONL file.
	packed checker.Packer
	// op is the operation being parsed.
	op checker.Op
	// opFields maps field names to pointers to the fields of op.
	opFields map[string]any
}

// ReadAll reads one history from sources, up to the first malformed line. It returns an error if an
// option is invalid, a reader fails or a format is not recognized. Errors in the content are
// reported in File.Broken.
func ReadAll(sources []Source, opts Options) (*File, error) {
	fields, invalidFields := parseFields(opts.Fields)
	words, invalidOps := parseOps(opts.Ops)
	err := cmp.Or(
		oneOf("format", opts.Format, Auto, JSONL, EDN, JSON, Records, Log, Sessions),
		oneOf("order", opts.Order, ByAny, ByIndex, ByTime, ByLine),
		oneOf("values", opts.Values, AnyValues, Plain, Keyed, Versioned, KeyedVersioned),
		invalidFields,
		invalidOps,
	)

	if err != nil {
		return nil, err
	}
	f := &File{
		Options:     opts,
		declared:    fields,
		renamed:     words,
		applied:     map[mapping]bool{},
		suggestions: map[string]string{},
		usage:       map[kindField]fieldUsage{},
		names:       interner{known: map[string]internedText{}},
		prefixes:    prefixes{},
	}

	r := &reader{
		File:          f,
		nodeIDs:       map[string]world.NodeID{},
		causeCache:    map[string]cause{},
		fieldCache:    map[string]*fieldName{},
		wordCache:     map[string]*word{},
		clientsByName: map[clientName]*client{},
	}

	f.files = xslices.Map(sources, func(s Source) string { return s.Name })
	for ; int(r.file) < len(sources) && f.Broken == nil; r.file++ {
		if err := r.read(sources[r.file], opts.Format); err != nil {
			return nil, fmt.Errorf("read history%s: %w", f.ofFile(r.file), err)
		}
	}
	f.skipFiles(slices.Clone(f.files[r.file:]), Unchecked{Reason: "an earlier file could not be read", CouldHide: true})
	err = r.finish()
	f.model = f.findModel()
	return f, cmp.Or(err, f.validateLimit())
}

// read reads one file. It stores a parse error in r.Broken, and returns other errors.
func (r *reader) read(s Source, requested Format) error {
	buf, format, err := openAndDetect(s.Reader, requested)
	if err != nil {
		return err
	}
	head, _ := buf.Peek(quotedBytesMax)
	begin := string(head)
	if len(r.files) > 1 && len(begin) < quotedBytesMax && strings.Trim(begin, "[] \t\r\n") == "" {
		r.skip(0, Unchecked{Text: "empty files", Reason: "they hold no operations"})
		return nil
	}
	// The fast reader of Ordeal's own format supports neither renaming nor merging.
	needsTables := format == JSONL && (r.renames() || len(r.files) > 1)
	if format == Records || needsTables {
		format = JSON // each line shows whether it is an event or a whole operation
	}
	if format != r.Format && r.events+len(r.etcd) > 0 {
		return fmt.Errorf("format is %s, but %s has format %s: all files must have the same format",
			format, r.files[0], r.Format)
	}

	r.Format = format
	before := r.consumed()
	switch {
	case format == JSONL:
		r.opFields = nativeFields(&r.op)
		r.Broken = r.readMaps(newEDN(buf, true /* json */), r.readNativeOp)
	case format == Sessions && strings.HasPrefix(begin, "{"):
		r.Broken = newEDN(buf, true /* json */).each(r.readSessions)
	case format == Sessions:
		r.Broken = r.readMicroOpLines(buf)
	case format != Log:
		r.Broken = r.readMaps(newEDN(buf, format == JSON), r.parseRow)
	default:
		r.Broken = eachLine(buf, r.parseLogEvent)
		// Detection falls back to Log, so a detected log without events is an unknown format.
		if requested != Log && r.consumed() == before && (r.Broken == nil || r.Broken.Truncated) {
			return fmt.Errorf("unrecognized history format: file begins with %q; "+
				"want Ordeal's JSON lines, EDN or JSON events, operations with Call and Return, "+
				"or a Jepsen log with :invoke and :ok; specify it with -format=", begin)
		}
	}
	if len(r.files) > 1 && r.consumed() == before && r.Broken == nil {
		r.skipFiles([]string{s.Name}, Unchecked{Reason: "no operation was recognized in them", CouldHide: true})
	}
	return nil
}

// consumed returns a number that grows with each line that a check uses.
func (r *reader) consumed() int { return r.events + r.rows + len(r.nemesis) }

// finish pairs and orders the operations after all input has been read.
func (r *reader) finish() error {
	r.reviewHeaders()
	if r.Format == JSONL {
		r.native = r.packed.Packed()
		r.rows = r.count
		return nil
	}

	if r.Broken != nil && (r.etcd != nil || r.watches.count > 0) {
		r.Broken.Truncated = false // one line may hold a whole watch, and no crash interrupts such a report
	}
	broken := r.addEtcd()
	r.Broken = cmp.Or(r.Broken, broken)
	if err := r.orderCalls(); err != nil {
		return err
	}
	r.recordFaults()
	r.finishWatches()
	r.count = len(r.calls) + len(r.watches.responses)
	if r.wholeOps && r.Format == JSON {
		r.Format = Records
	}

	r.numberClients()
	r.names.detached = true
	r.resolveZeroResults()
	r.interpretFailures()
	if r.hasRevisions {
		r.readRevisions()
	}
	if r.hasUnknownOps {
		return r.rejectUnknownOps()
	}
	return nil
}
