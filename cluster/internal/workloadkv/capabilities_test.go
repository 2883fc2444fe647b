package workloadkv

import "ordeal/workloads"

var _ interface {
	workloads.KV
	workloads.CompareAndDeleter
	workloads.Ranges
	workloads.Batches
	workloads.LogPositions
} = (*KV)(nil)

var _ interface {
	workloads.KV
	workloads.Transactions
} = (*TxnKV)(nil)
