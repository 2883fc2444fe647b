package event

import "ordeal/world"

// Limit is a quantity that a setting bounds.
type Limit struct {
	// Setting is the path of the field in the cluster's configuration.
	Setting string
	// Quantity is a plural noun phrase.
	Quantity string
}

// Measured reports the value of a bounded quantity. A node computes it from the work that it has
// done, and not from the counter with which it enforces the limit.
type Measured struct {
	Store world.NodeID
	// Region is the region concerned, or 0.
	Region uint64
	Limit  *Limit
	Value  uint64
	// Bound is the highest correct value, which follows from the node's setting.
	Bound uint64
}

// Limits lists the limits that nodes measure.
var Limits []*Limit

// declareLimit adds a row to Limits.
func declareLimit(setting, quantity string) *Limit {
	l := &Limit{Setting: setting, Quantity: quantity}
	Limits = append(Limits, l)
	return l
}

// The limits. Work stops after the item that reaches a limit in bytes, so such quantities exclude the
// last item.
var (
	LimitRequests       = declareLimit("Store.WaitingMax", "pending requests")
	LimitRegionRequests = declareLimit("Store.WaitingMax", "pending requests of one region")
	LimitRequestBytes   = declareLimit("Store.WaitingBytesMax", "bytes of pending requests")
	LimitBarriers       = declareLimit("Store.BarriersMax", "pending syncs")
	LimitPDCalls        = declareLimit("Store.PDCallsMax", "pending calls to PD")
	LimitVotes          = declareLimit("Store.PendingVotesMax", "buffered vote requests")

	LimitEntryOps        = declareLimit("Store.OpsPerEntryMax", "operations in one log entry")
	LimitEntryBytes      = declareLimit("Store.OpsBytesPerEntryMax", "bytes in a log entry with several operations")
	LimitEntriesInFlight = declareLimit("Store.EntriesInFlightMax", "entries with writes in flight")
	LimitMessageBytes    = declareLimit("Store.Append.MessageBytes", "bytes of entries in one message")
	LimitApplyBytes      = declareLimit("Store.Append.ApplyBytes", "bytes of entries that are applied at once")
	LimitReads           = declareLimit("Store.Append.WaitingReads", "unconfirmed reads")
	LimitLogCache        = declareLimit("Store.LogCacheBytes", "bytes of applied entries in memory")

	LimitUnneededEntries = declareLimit("Store.LogCompactEntries", "log entries that no follower needs")
	LimitUnneededBytes   = declareLimit("Store.LogCompactBytes", "bytes of log entries that no follower needs")
	LimitRetainedEntries = declareLimit("Store.LogEntriesMax", "applied entries in the log")
	LimitRetainedBytes   = declareLimit("Store.LogRetainBytes", "bytes of log entries for followers without progress")
	LimitLogBudget       = declareLimit("Store.LogStoreBytesMax", "bytes of logs, including a charge for each entry")

	LimitScanBytes       = declareLimit("Store.ScanBytesMax", "bytes in the response to a scan")
	LimitTurnScanBytes   = declareLimit("Store.ScanBytesMax", "bytes that the scans of one turn return")
	LimitTurnGetBytes    = declareLimit("Store.ScanBytesMax", "bytes that the new or the postponed gets of one turn return")
	LimitScanRecords     = declareLimit("Store.ScanKeysPerTurn", "records that one transactional scan reads")
	LimitTurnScanRecords = declareLimit("Store.ScanKeysPerTurn", "records that the scans of one turn read")

	LimitGarbageRecords  = declareLimit("Store.GarbageBytesMax", "records that one garbage scan reads")
	LimitHashes          = declareLimit("Store.HashesMax", "hashes in progress")
	LimitHashBytes       = declareLimit("Store.HashBytesPerTick", "bytes hashed in one tick")
	LimitSizeScanBytes   = declareLimit("Store.SplitCheckBytesPerTick", "bytes read in one tick to measure regions")
	LimitRegionBytes     = declareLimit("Store.Stores.RegionSplitBytes", "bytes in a region that accepts new data")
	LimitRegionKeys      = declareLimit("Store.Stores.RegionSplitKeys", "keys in a region that accepts new data")
	LimitSplitCandidates = declareLimit("Store.SplitCandidatesMax", "candidates for split keys")

	LimitSnapshotsSending   = declareLimit("Store.SnapshotsSendingMax", "outgoing snapshots")
	LimitSnapshotsReceiving = declareLimit("Store.SnapshotsReceivingMax", "incoming snapshots")
	LimitSnapshotWindow     = declareLimit("Store.SnapshotWindow", "unacknowledged chunks of a snapshot")
	LimitChunkBytes         = declareLimit("Store.SnapshotChunkBytes", "bytes in a chunk of a snapshot")
	LimitSnapshotMemory     = declareLimit("Store.SnapshotIngestBytes", "bytes of a snapshot that stays in memory")
	LimitTableBytes         = declareLimit("Store.SnapshotTableBytes", "bytes in the average table of a snapshot")
	LimitSnapshotRate       = declareLimit("Store.SnapshotBytesPerTick", "bytes of snapshots sent ahead of the rate")
	LimitBusyRate           = declareLimit("Store.SnapshotBusyBytesPerTick", "bytes ingested ahead of the rate")

	LimitSenderSilence   = declareLimit("Store.ElectionTicks", "ticks of waiting for the sender of a snapshot")
	LimitReceiverSilence = declareLimit("Store.ElectionTicks", "ticks of waiting for the receiver of a snapshot")
	LimitReadWait        = declareLimit("Store.ElectionTicks", "ticks of waiting for the index of a read")
	LimitWriteWait       = declareLimit("Store.ElectionTicks", "ticks of waiting for the result of a write")

	LimitPDLogEntries     = declareLimit("PD.LogEntriesMax", "applied entries in the log")
	LimitPDLogBytes       = declareLimit("PD.LogBytesMax", "bytes of applied entries in the log")
	LimitPDLogCache       = declareLimit("PD.LogCacheBytes", "bytes of applied entries in memory")
	LimitPDFlushedRegions = declareLimit("PD.RegionFlushMax", "regions written in one tick")
	LimitPDCheckedRegions = declareLimit("PD.RegionsPerTick", "regions checked in one tick")
)
