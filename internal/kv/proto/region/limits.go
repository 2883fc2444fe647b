package region

// Limits on the size of a request. Stores check them before proposing, so that nothing larger is
// ever replicated.
const (
	// MaxKeySize is the maximum key length in bytes.
	MaxKeySize = 4 << 10
	// MaxValueSize is the maximum value length in bytes.
	MaxValueSize = 1 << 20
	// BatchKeysMax is the maximum number of keys that a store reads atomically.
	BatchKeysMax = 1024
	// BatchPairsMax is the maximum number of keys in a raw batch. TiKV's clients fill a batch up to
	// 16 KiB, however small its keys are.
	BatchPairsMax = 16 << 10
	// BatchBytesMax is the maximum total size of the keys and values in a read or write batch.
	BatchBytesMax = 4 << 20
	// ImportBytesMax limits the keys and values of an import.
	ImportBytesMax = 64 << 20
	// RaftEntrySizeMax is the maximum size of a log entry in bytes. It comfortably fits the largest
	// operation, a compare-and-swap with two values of maximum size.
	RaftEntrySizeMax = 8 << 20
	// ScanLimitMax is the maximum number of pairs returned by one scan of one region.
	ScanLimitMax = 10_000
	// ScanBytesMax is a soft limit on the total size of the keys and values in a scan response. The
	// pair that exceeds it is the last one returned.
	ScanBytesMax = 4 << 20
	// ScanResponseBytesMax is a soft limit on the parts that a server joins into one response of TiKV's
	// protocol. It exceeds any region of the default size.
	ScanResponseBytesMax = 384 << 20
	// ResponseMessageBytesMax is the size of the largest gRPC message from a server.
	ResponseMessageBytesMax = 512 << 20
	// PeersMax is the maximum number of peers in a region.
	PeersMax = 9
	// SplitKeysMax is the maximum number of split keys in one split.
	SplitKeysMax = 64
)

// keyOverheadBytes is the allowance for the encoding of each key of a batch.
const keyOverheadBytes = 32

// Compile-time check that the largest batch fits in an entry.
const _ = uint(RaftEntrySizeMax - (BatchBytesMax + BatchPairsMax*keyOverheadBytes))

// Compile-time check that the largest operation (key, value and expected value) fits in an entry.
const _ = uint(RaftEntrySizeMax - (MaxKeySize + 2*MaxValueSize))
