package region

// DiskLabel is the label of a store that tells its disk from others, in hexadecimal: a store that starts with another
// disk than before has lost its votes and acknowledged entries.
const DiskLabel = "disk"

// ClientsLabel is the label of a store that says where clients reach it, as host:port. Its address is for our own frames.
const ClientsLabel = "clients"

// APILabel is the label of a store that takes transactional calls, with the value APITxn; others have none. It is the same
// for all stores of a cluster.
const APILabel = "api"

// The kinds of calls that a cluster can take.
const (
	APIRaw = "raw"
	APITxn = "txn"
)

// Bounds on what one request may carry. Stores check them before they propose, so that nothing larger is ever
// replicated.
const (
	// MaxKeySize is the longest key, in bytes.
	MaxKeySize = 4 << 10
	// MaxValueSize is the longest value, in bytes.
	MaxValueSize = 1 << 20
	// BatchKeysMax is the most keys of one batch, read or written.
	BatchKeysMax = 1024
	// BatchBytesMax is the most bytes of keys and values in one batch, read or written.
	BatchBytesMax = 4 << 20
	// RaftEntrySizeMax is the largest log entry, in bytes. One operation of the largest kind, a compare-and-swap of
	// one largest value by another, fits with room to spare.
	RaftEntrySizeMax = 8 << 20
	// ScanLimitMax is the most pairs that one scan of one region returns.
	ScanLimitMax = 10_000
	// ScanBytesMax is about where the answer to a scan ends at the latest, in bytes of keys and values; the pair that
	// crosses it is the last.
	ScanBytesMax = 4 << 20
	// PeersMax is the most peers of one region.
	PeersMax = 9
	// SplitKeysMax is the most keys that one split cuts a region at.
	SplitKeysMax = 64
)

// The build fails here if the largest batch, with something for each key, would not fit into an entry.
const _ = uint(RaftEntrySizeMax - (BatchBytesMax + BatchKeysMax*32))

// The build fails here if the largest operation (key, value and expected value) would not fit into an entry.
const _ = uint(RaftEntrySizeMax - (MaxKeySize + 2*MaxValueSize))
