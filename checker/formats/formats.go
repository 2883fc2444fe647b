package formats

import (
	"fmt"
	"io"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/world"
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

// Broken is an error that marks where parsing of a file stopped.
type Broken struct {
	// Line counts from 1.
	Line int
	// Truncated is true if the file ends early, as after a crash of the writer, and its incomplete
	// part has no result.
	Truncated bool
	// Err describes the problem, without the line number.
	Err error
}

func (b *Broken) Error() string { return fmt.Sprintf("line %d: %v", b.Line, b.Err) }

// Unwrap returns the underlying parse error.
func (b *Broken) Unwrap() error { return b.Err }

// Options specifies properties of a history that its files do not state. With the zero value, all
// of these properties are inferred.
type Options struct {
	// Format is the format of all files. "" means Auto.
	Format Format
	// Order is the field that orders the events. "" means ByAny.
	Order Order
	// Values is the shape of the values of register operations. "" means AnyValues.
	Values Values
	// Initial is the initial value of registers, "nil" for absent, "any" for whichever value each
	// key is first seen to hold, or "" if it is unspecified. Sets and lists take "nil" and "any".
	Initial string
	// Separator is the text between values that are appended to a string, "none" for no text, or ""
	// if it is unspecified.
	Separator string
	// Fields maps meanings to nonstandard field names, as in key=account,value=result.
	Fields string
	// Ops maps nonstandard operation names to their meanings, as in publish=append,0=get.
	Ops string
	// Limit is the longest time for which a healthy majority may fail requests, or 0 if the system
	// declares none. It requires a history with real times.
	Limit time.Duration
	// Run describes the run of Ordeal that has recorded the history, or is nil.
	Run *Run
	// Flags are the flags of `ordeal check` to include in suggested commands.
	Flags []string
	// Try, if set, is called once with the flags of each command before the command is suggested.
	// It returns them with any others that a verdict needs, or the error that refuses the history.
	Try func(flags []string) ([]string, error)
	// Open, if set, opens the inputs of ReadFiles, including "-".
	Open func(name string) (io.ReadCloser, error)
}

// Run holds the parts of the summary of one of Ordeal's runs that a check of its history needs.
type Run struct {
	// Faults is the run's record of faults.
	Faults []world.FaultRecord
	// Passed is set if the run's verdict is OK.
	Passed bool
}

// oneOf returns an error unless the value of a flag is empty or valid.
func oneOf[S ~string](flag string, value S, valid ...S) error {
	if value == "" || slices.Contains(valid, value) {
		return nil
	}
	return fmt.Errorf("-%s=%s: want one of %s", flag, value, joinNames(valid, func(s S) string { return string(s) }))
}

// File is a parsed history from one or more files.
type File struct {
	Options
	// declared holds the pairs of Options.Fields, by the names in the file.
	declared map[string]field
	// renamed holds the pairs of Options.Ops, by the names in the file.
	renamed map[string]string
	// applied holds the options that have taken effect.
	applied map[mapping]bool
	// valuesSplit is set once a key or a version has been taken from a value.
	valuesSplit bool
	// suggestions caches the results of command.
	suggestions map[string]string
	// suspects holds the failures that may be observations, in the order of the history.
	suspects []suspect
	// usage shows which results are zero in all operations of a kind.
	usage map[kindField]fieldUsage
	// Broken is nil if the input was read completely.
	Broken *Broken
	// warnings holds warnings about how the input was interpreted.
	warnings []string
	// files holds the names of all input files.
	files []string
	// unchecked counts the input that was excluded from the check, by kind. See skip.
	unchecked []Unchecked
	// initialInferred is set if reads showed undeclared initial values. In that case the keys can
	// no longer be checked independently of each other.
	initialInferred bool
	// initialOps is the number of operations that the last check added to set initial values.
	initialOps int
	// deletesReport is set if deletes report whether their keys existed.
	deletesReport bool
	// omitsReads is set if a get in Ordeal's own format may have found a value without recording it.
	omitsReads bool
	// unterminated is the last line of a log if it has no line break, and 0 otherwise.
	unterminated int32
	// hasRevisions is set if a call may have revisions.
	hasRevisions bool
	// versioned is set if the operations carry per-key versions but no store-wide revisions.
	versioned bool
	// untimed is set if only the order of each client's transactions is known.
	untimed bool
	// lacksClients is set if the events name no process, so that all belong to one client.
	lacksClients bool
	// count is the result of Len.
	count int
	// rows counts the maps that were read.
	rows int
	// wholeOps is set if each map is a complete operation rather than an event.
	wholeOps bool
	// exported is set if WriteEDN wrote the file.
	exported bool
	// revisionField is the name of a field that may count the changes of one key or of all keys,
	// unless -fields declares which.
	revisionField string
	// model is the result of ModelFor.
	model *Model
	// converted caches the latest result of history.
	converted map[*Model]checker.Operations
	// native holds the operations of a file in Ordeal's own format, JSONL. It is nil for all
	// others.
	native *checker.Packed
	// lineRuns has the lines of the operations in native.
	lineRuns []lineRun
	// invoked is the latest invocation time.
	invoked world.Time
	// calls holds the operations of the other formats, sorted by invocation once reading has ended.
	// The operation with ID n was converted from calls[n-1].
	calls []*call
	// txnHistory replaces the calls once they have been converted to transactions.
	txnHistory *txn.History
	// unsorted is set if the unread part of a broken file may contain operations that precede the
	// ones that were read.
	unsorted bool

	// nodes is the result of Nodes.
	nodes []string
	// faults holds the faults that the lines of the nemesis describe.
	faults []world.FaultRecord
	// watches holds the watches in a report of etcd's robustness tests.
	watches etcdWatches

	// names converts the file's values to the strings of the history.
	names interner
	// prefixes lets the list reads of transactions share memory.
	prefixes prefixes
	// txns records which kinds of micro-operations have occurred.
	txns txnsSeen
}

// Len returns the number of operations read, or the number of transactions once they have been
// built.
func (f *File) Len() int { return f.count }

// ofFile returns " of " and the name of a file if the history has several, and "" otherwise.
func (f *File) ofFile(index int32) string {
	if len(f.files) < 2 {
		return ""
	}
	return " of " + f.files[index]
}

// warn adds a warning, unless it is a duplicate.
func (f *File) warn(warning string) {
	if !slices.Contains(f.warnings, warning) {
		f.warnings = append(f.warnings, warning)
	}
}

// Warnings returns warnings about how the input was interpreted.
func (f *File) Warnings() []string {
	if f.names.mixed != "" {
		return append(slices.Clone(f.warnings),
			fmt.Sprintf("%s occurs both as a string and as another type; the two are treated as equal", f.names.mixed))
	}
	return f.warnings
}
