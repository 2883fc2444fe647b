package wire_test

// tikvMessages lists the number, name and kind of each field in our subset, as defined by TiKV's
// kvproto (July 2026). It was written from kvproto rather than from our .proto files, so that it is
// an independent check. The only deviation is ConfChangeType, which kvproto defines in package
// eraftpb.
var tikvMessages = map[string]string{
	"tikvpb.BatchCommandsRequest": "1 requests []tikvpb.BatchCommandsRequest.Request, 2 request_ids []uint64",
	"tikvpb.BatchCommandsRequest.Request": "1 Get kvrpcpb.GetRequest, 2 Scan kvrpcpb.ScanRequest, 3 Prewrite kvrpcpb.PrewriteRequest, 4 Commit kvrpcpb.CommitRequest, 6 Cleanup kvrpcpb.CleanupRequest, 7 BatchGet kvrpcpb.BatchGetRequest, 8 BatchRollback kvrpcpb.BatchRollbackRequest, 9 ScanLock kvrpcpb.ScanLockRequest, 10 ResolveLock kvrpcpb.ResolveLockRequest, 12 DeleteRange kvrpcpb.DeleteRangeRequest, " +
		"13 RawGet kvrpcpb.RawGetRequest, 14 RawBatchGet kvrpcpb.RawBatchGetRequest, " +
		"15 RawPut kvrpcpb.RawPutRequest, 16 RawBatchPut kvrpcpb.RawBatchPutRequest, " +
		"17 RawDelete kvrpcpb.RawDeleteRequest, 18 RawBatchDelete kvrpcpb.RawBatchDeleteRequest, " +
		"19 RawScan kvrpcpb.RawScanRequest, 20 RawDeleteRange kvrpcpb.RawDeleteRangeRequest, " +
		"23 PessimisticLock kvrpcpb.PessimisticLockRequest, 24 PessimisticRollback kvrpcpb.PessimisticRollbackRequest, " +
		"25 CheckTxnStatus kvrpcpb.CheckTxnStatusRequest, 26 TxnHeartBeat kvrpcpb.TxnHeartBeatRequest, 33 CheckSecondaryLocks kvrpcpb.CheckSecondaryLocksRequest, " +
		"39 GetHealthFeedback kvrpcpb.GetHealthFeedbackRequest, 255 Empty tikvpb.BatchCommandsEmptyRequest",
	"tikvpb.BatchCommandsResponse": "1 responses []tikvpb.BatchCommandsResponse.Response, 2 request_ids []uint64, 4 health_feedback kvrpcpb.HealthFeedback",
	"tikvpb.BatchCommandsResponse.Response": "1 Get kvrpcpb.GetResponse, 2 Scan kvrpcpb.ScanResponse, 3 Prewrite kvrpcpb.PrewriteResponse, 4 Commit kvrpcpb.CommitResponse, 6 Cleanup kvrpcpb.CleanupResponse, 7 BatchGet kvrpcpb.BatchGetResponse, 8 BatchRollback kvrpcpb.BatchRollbackResponse, 9 ScanLock kvrpcpb.ScanLockResponse, 10 ResolveLock kvrpcpb.ResolveLockResponse, 12 DeleteRange kvrpcpb.DeleteRangeResponse, " +
		"13 RawGet kvrpcpb.RawGetResponse, 14 RawBatchGet kvrpcpb.RawBatchGetResponse, " +
		"15 RawPut kvrpcpb.RawPutResponse, 16 RawBatchPut kvrpcpb.RawBatchPutResponse, " +
		"17 RawDelete kvrpcpb.RawDeleteResponse, 18 RawBatchDelete kvrpcpb.RawBatchDeleteResponse, " +
		"19 RawScan kvrpcpb.RawScanResponse, 20 RawDeleteRange kvrpcpb.RawDeleteRangeResponse, " +
		"23 PessimisticLock kvrpcpb.PessimisticLockResponse, 24 PessimisticRollback kvrpcpb.PessimisticRollbackResponse, " +
		"25 CheckTxnStatus kvrpcpb.CheckTxnStatusResponse, 26 TxnHeartBeat kvrpcpb.TxnHeartBeatResponse, 33 CheckSecondaryLocks kvrpcpb.CheckSecondaryLocksResponse, " +
		"39 GetHealthFeedback kvrpcpb.GetHealthFeedbackResponse, 255 Empty tikvpb.BatchCommandsEmptyResponse",
	"kvrpcpb.GetHealthFeedbackRequest":  "1 context kvrpcpb.Context",
	"kvrpcpb.GetHealthFeedbackResponse": "1 region_error errorpb.Error, 2 health_feedback kvrpcpb.HealthFeedback",
	"kvrpcpb.HealthFeedback":            "1 store_id uint64, 2 feedback_seq_no uint64, 3 slow_score int32",
	"tikvpb.BatchCommandsEmptyRequest":  "1 test_id uint64",
	"tikvpb.BatchCommandsEmptyResponse": "1 test_id uint64",

	"metapb.Cluster":    "1 id uint64, 2 max_peer_count uint32",
	"metapb.StoreLabel": "1 key string, 2 value string",
	"metapb.Store": "1 id uint64, 2 address string, 3 state metapb.StoreState, 4 labels []metapb.StoreLabel, " +
		"5 version string, 6 peer_address string, 7 status_address string",
	"metapb.RegionEpoch": "1 conf_ver uint64, 2 version uint64",
	"metapb.Region": "1 id uint64, 2 start_key bytes, 3 end_key bytes, 4 region_epoch metapb.RegionEpoch, " +
		"5 peers []metapb.Peer",
	"metapb.Peer":                   "1 id uint64, 2 store_id uint64, 3 role metapb.PeerRole",
	"errorpb.NotLeader":             "1 region_id uint64, 2 leader metapb.Peer",
	"errorpb.DiskFull":              "1 store_id []uint64, 2 reason string",
	"errorpb.StoreNotMatch":         "1 request_store_id uint64, 2 actual_store_id uint64",
	"errorpb.RegionNotFound":        "1 region_id uint64",
	"errorpb.RegionNotInitialized":  "1 region_id uint64",
	"errorpb.KeyNotInRegion":        "1 key bytes, 2 region_id uint64, 3 start_key bytes, 4 end_key bytes",
	"errorpb.EpochNotMatch":         "1 current_regions []metapb.Region",
	"errorpb.ServerIsBusy":          "1 reason string, 2 backoff_ms uint64",
	"errorpb.StaleCommand":          "",
	"errorpb.RaftEntryTooLarge":     "1 region_id uint64, 2 entry_size uint64",
	"errorpb.ReadIndexNotReady":     "1 reason string, 2 region_id uint64",
	"errorpb.ProposalInMergingMode": "1 region_id uint64",
	"errorpb.MismatchPeerId":        "1 request_peer_id uint64, 2 store_peer_id uint64",
	"errorpb.UndeterminedResult":    "1 message string",
	"errorpb.Error": "1 message string, 2 not_leader errorpb.NotLeader, 3 region_not_found errorpb.RegionNotFound, " +
		"4 key_not_in_region errorpb.KeyNotInRegion, 5 epoch_not_match errorpb.EpochNotMatch, " +
		"6 server_is_busy errorpb.ServerIsBusy, 7 stale_command errorpb.StaleCommand, " +
		"8 store_not_match errorpb.StoreNotMatch, 9 raft_entry_too_large errorpb.RaftEntryTooLarge, " +
		"11 read_index_not_ready errorpb.ReadIndexNotReady, " +
		"12 proposal_in_merging_mode errorpb.ProposalInMergingMode, " +
		"13 max_timestamp_not_synced errorpb.MaxTimestampNotSynced, 14 region_not_initialized errorpb.RegionNotInitialized, 15 disk_full errorpb.DiskFull, " +
		"20 mismatch_peer_id errorpb.MismatchPeerId, 22 undetermined_result errorpb.UndeterminedResult",
	"kvrpcpb.Context": "1 region_id uint64, 2 region_epoch metapb.RegionEpoch, 3 peer metapb.Peer, 5 term uint64, " +
		"7 isolation_level kvrpcpb.IsolationLevel, 12 replica_read bool, 13 resolved_locks []uint64, " +
		"14 max_execution_duration_ms uint64, 18 resource_group_tag bytes, 22 committed_locks []uint64, 35 cluster_id uint64",
	"kvrpcpb.Deadlock": "1 lock_ts uint64, 2 lock_key bytes, 3 deadlock_key_hash uint64, 4 wait_chain []kvrpcpb.WaitForEntry, " +
		"5 deadlock_key bytes",
	"kvrpcpb.WaitForEntry": "1 txn uint64, 2 wait_for_txn uint64, 3 key_hash uint64, 4 key bytes, 5 resource_group_tag bytes, " +
		"6 wait_time uint64",
	"kvrpcpb.KvPair":              "1 error kvrpcpb.KeyError, 2 key bytes, 3 value bytes, 4 commit_ts uint64",
	"kvrpcpb.RawGetRequest":       "1 context kvrpcpb.Context, 2 key bytes, 3 cf string",
	"kvrpcpb.RawGetResponse":      "1 region_error errorpb.Error, 2 error string, 3 value bytes, 4 not_found bool",
	"kvrpcpb.RawBatchGetRequest":  "1 context kvrpcpb.Context, 2 keys []bytes, 3 cf string",
	"kvrpcpb.RawBatchGetResponse": "1 region_error errorpb.Error, 2 pairs []kvrpcpb.KvPair",
	"kvrpcpb.RawPutRequest":       "1 context kvrpcpb.Context, 2 key bytes, 3 value bytes, 4 cf string, 5 ttl uint64",
	"kvrpcpb.RawPutResponse":      "1 region_error errorpb.Error, 2 error string",
	"kvrpcpb.RawBatchPutRequest": "1 context kvrpcpb.Context, 2 pairs []kvrpcpb.KvPair, 3 cf string, " +
		"6 ttls []uint64",
	"kvrpcpb.RawBatchPutResponse":    "1 region_error errorpb.Error, 2 error string",
	"kvrpcpb.RawDeleteRequest":       "1 context kvrpcpb.Context, 2 key bytes, 3 cf string",
	"kvrpcpb.RawDeleteResponse":      "1 region_error errorpb.Error, 2 error string",
	"kvrpcpb.RawBatchDeleteRequest":  "1 context kvrpcpb.Context, 2 keys []bytes, 3 cf string",
	"kvrpcpb.RawBatchDeleteResponse": "1 region_error errorpb.Error, 2 error string",
	"kvrpcpb.RawDeleteRangeRequest":  "1 context kvrpcpb.Context, 2 start_key bytes, 3 end_key bytes, 4 cf string",
	"kvrpcpb.RawDeleteRangeResponse": "1 region_error errorpb.Error, 2 error string",
	"kvrpcpb.RawScanRequest": "1 context kvrpcpb.Context, 2 start_key bytes, 3 limit uint32, 4 key_only bool, 5 cf string, " +
		"6 reverse bool, 7 end_key bytes",
	"kvrpcpb.RawScanResponse": "1 region_error errorpb.Error, 2 kvs []kvrpcpb.KvPair",
	"kvrpcpb.RawCASRequest": "1 context kvrpcpb.Context, 2 key bytes, 3 value bytes, 4 previous_not_exist bool, " +
		"5 previous_value bytes, 6 cf string, 7 ttl uint64, 8 delete bool",
	"kvrpcpb.RawCASResponse": "1 region_error errorpb.Error, 2 error string, 3 succeed bool, 4 previous_not_exist bool, " +
		"5 previous_value bytes",
	"kvrpcpb.RawGetKeyTTLRequest":  "1 context kvrpcpb.Context, 2 key bytes, 3 cf string",
	"kvrpcpb.RawGetKeyTTLResponse": "1 region_error errorpb.Error, 2 error string, 4 not_found bool",
	"kvrpcpb.KeyRange":             "1 start_key bytes, 2 end_key bytes",
	"kvrpcpb.RawChecksumRequest":   "1 context kvrpcpb.Context, 3 ranges []kvrpcpb.KeyRange",
	"kvrpcpb.RawChecksumResponse": "1 region_error errorpb.Error, 2 error string, 3 checksum uint64, " +
		"4 total_kvs uint64, 5 total_bytes uint64",
	"pdpb.RequestHeader":     "1 cluster_id uint64",
	"pdpb.ResponseHeader":    "1 cluster_id uint64, 2 error pdpb.Error",
	"pdpb.Error":             "1 type pdpb.ErrorType, 2 message string",
	"pdpb.Member":            "1 name string, 2 member_id uint64, 3 peer_urls []string, 4 client_urls []string",
	"pdpb.GetMembersRequest": "1 header pdpb.RequestHeader",
	"pdpb.GetMembersResponse": "1 header pdpb.ResponseHeader, 2 members []pdpb.Member, 3 leader pdpb.Member, " +
		"4 etcd_leader pdpb.Member",
	"pdpb.AllocIDRequest":         "1 header pdpb.RequestHeader, 2 count uint32",
	"pdpb.AllocIDResponse":        "1 header pdpb.ResponseHeader, 2 id uint64, 3 count uint32",
	"pdpb.Timestamp":              "1 physical int64, 2 logical int64",
	"pdpb.TsoRequest":             "1 header pdpb.RequestHeader, 2 count uint32",
	"pdpb.TsoResponse":            "1 header pdpb.ResponseHeader, 2 count uint32, 3 timestamp pdpb.Timestamp",
	"pdpb.BootstrapRequest":       "1 header pdpb.RequestHeader, 2 store metapb.Store, 3 region metapb.Region",
	"pdpb.BootstrapResponse":      "1 header pdpb.ResponseHeader",
	"pdpb.IsBootstrappedRequest":  "1 header pdpb.RequestHeader",
	"pdpb.IsBootstrappedResponse": "1 header pdpb.ResponseHeader, 2 bootstrapped bool",
	"pdpb.PutStoreRequest":        "1 header pdpb.RequestHeader, 2 store metapb.Store",
	"pdpb.PutStoreResponse":       "1 header pdpb.ResponseHeader",
	"pdpb.GetStoreRequest":        "1 header pdpb.RequestHeader, 2 store_id uint64",
	"pdpb.GetStoreResponse":       "1 header pdpb.ResponseHeader, 2 store metapb.Store, 3 stats pdpb.StoreStats",
	"pdpb.GetAllStoresRequest":    "1 header pdpb.RequestHeader, 2 exclude_tombstone_stores bool",
	"pdpb.GetAllStoresResponse":   "1 header pdpb.ResponseHeader, 2 stores []metapb.Store",
	"pdpb.TimeInterval":           "1 start_timestamp uint64, 2 end_timestamp uint64",
	"pdpb.StoreStats": "1 store_id uint64, 2 capacity uint64, 3 available uint64, 4 region_count uint32, " +
		"6 receiving_snap_count uint32, 9 is_busy bool, 10 used_size uint64, 22 slow_score uint64",
	"pdpb.ScatterRegionRequest": "1 header pdpb.RequestHeader, 2 region_id uint64, 6 regions_id []uint64",
	"pdpb.ScatterRegionResponse": "1 header pdpb.ResponseHeader, 2 finished_percentage uint64, " +
		"3 failed_regions_id []uint64",
	"pdpb.GetOperatorRequest": "1 header pdpb.RequestHeader, 2 region_id uint64",
	"pdpb.GetOperatorResponse": "1 header pdpb.ResponseHeader, 2 region_id uint64, 3 desc bytes, " +
		"4 status pdpb.OperatorStatus",
	"pdpb.SplitRegionsRequest":    "1 header pdpb.RequestHeader, 2 split_keys []bytes",
	"pdpb.SplitRegionsResponse":   "1 header pdpb.ResponseHeader, 2 finished_percentage uint64, 3 regions_id []uint64",
	"pdpb.StoreHeartbeatRequest":  "1 header pdpb.RequestHeader, 2 stats pdpb.StoreStats",
	"pdpb.StoreHeartbeatResponse": "1 header pdpb.ResponseHeader",
	"pdpb.GetRegionRequest":       "1 header pdpb.RequestHeader, 2 region_key bytes",
	"pdpb.GetRegionByIDRequest":   "1 header pdpb.RequestHeader, 2 region_id uint64",
	"pdpb.GetRegionResponse": "1 header pdpb.ResponseHeader, 2 region metapb.Region, 3 leader metapb.Peer, " +
		"5 down_peers []pdpb.PeerStats, 6 pending_peers []metapb.Peer",
	"pdpb.ScanRegionsRequest": "1 header pdpb.RequestHeader, 2 start_key bytes, 3 limit int32, 4 end_key bytes",
	"pdpb.Region": "1 region metapb.Region, 2 leader metapb.Peer, 3 down_peers []pdpb.PeerStats, " +
		"4 pending_peers []metapb.Peer",
	"pdpb.ScanRegionsResponse": "1 header pdpb.ResponseHeader, 2 region_metas []metapb.Region, 3 leaders []metapb.Peer, " +
		"4 regions []pdpb.Region",
	"pdpb.PeerStats": "1 peer metapb.Peer, 2 down_seconds uint64",
	"pdpb.RegionHeartbeatRequest": "1 header pdpb.RequestHeader, 2 region metapb.Region, 3 leader metapb.Peer, " +
		"4 down_peers []pdpb.PeerStats, 5 pending_peers []metapb.Peer, 6 bytes_written uint64, " +
		"7 bytes_read uint64, 8 keys_written uint64, 9 keys_read uint64, 10 approximate_size uint64, " +
		"12 interval pdpb.TimeInterval, 13 approximate_keys uint64, 14 term uint64",
	"pdpb.RegionHeartbeatResponse": "1 header pdpb.ResponseHeader, 2 change_peer pdpb.ChangePeer, " +
		"3 transfer_leader pdpb.TransferLeader, 4 region_id uint64, 5 region_epoch metapb.RegionEpoch, " +
		"6 target_peer metapb.Peer, 7 merge pdpb.Merge, 8 split_region pdpb.SplitRegion, " +
		"9 change_peer_v2 pdpb.ChangePeerV2",
	"pdpb.ChangePeer":            "1 peer metapb.Peer, 2 change_type pdpb.ConfChangeType",
	"pdpb.ChangePeerV2":          "1 changes []pdpb.ChangePeer",
	"pdpb.TransferLeader":        "1 peer metapb.Peer",
	"pdpb.Merge":                 "1 target metapb.Region",
	"pdpb.SplitRegion":           "1 policy pdpb.CheckPolicy, 2 keys []bytes",
	"pdpb.AskBatchSplitRequest":  "1 header pdpb.RequestHeader, 2 region metapb.Region, 3 split_count uint32",
	"pdpb.SplitID":               "1 new_region_id uint64, 2 new_peer_ids []uint64",
	"pdpb.AskBatchSplitResponse": "1 header pdpb.ResponseHeader, 2 ids []pdpb.SplitID",
	"pdpb.QueryRegionRequest":    "1 header pdpb.RequestHeader, 3 ids []uint64, 4 keys []bytes, 5 prev_keys []bytes",
	"pdpb.QueryRegionResponse": "1 header pdpb.ResponseHeader, 2 key_id_map []uint64, 3 prev_key_id_map []uint64, " +
		"4 regions_by_id []pdpb.QueryRegionResponse.RegionsByIdEntry",
	"pdpb.QueryRegionResponse.RegionsByIdEntry": "1 key uint64, 2 value pdpb.RegionResponse",
	"pdpb.RegionResponse":                       "1 region metapb.Region, 2 leader metapb.Peer, 3 down_peers []pdpb.PeerStats, 4 pending_peers []metapb.Peer",
	"kvrpcpb.Mutation":                          "1 op kvrpcpb.Op, 2 key bytes, 3 value bytes, 4 assertion kvrpcpb.Assertion",
	"kvrpcpb.LockInfo": "1 primary_lock bytes, 2 lock_version uint64, 3 key bytes, 4 lock_ttl uint64, " +
		"5 txn_size uint64, 6 lock_type kvrpcpb.Op, 7 lock_for_update_ts uint64, 8 use_async_commit bool, 9 min_commit_ts uint64, 10 secondaries []bytes",
	"kvrpcpb.KeyError": "1 locked kvrpcpb.LockInfo, 2 retryable string, 3 abort string, 4 conflict " +
		"kvrpcpb.WriteConflict, 5 already_exist kvrpcpb.AlreadyExist, 6 deadlock kvrpcpb.Deadlock, 7 commit_ts_expired kvrpcpb.CommitTsExpired, 8 " +
		"txn_not_found kvrpcpb.TxnNotFound, 10 assertion_failed kvrpcpb.AssertionFailed, 11 primary_mismatch " +
		"kvrpcpb.PrimaryMismatch, 12 txn_lock_not_found kvrpcpb.TxnLockNotFound",
	"kvrpcpb.WriteConflict": "1 start_ts uint64, 2 conflict_ts uint64, 3 key bytes, 4 primary bytes, 5 " +
		"conflict_commit_ts uint64, 6 reason kvrpcpb.WriteConflict.Reason",
	"kvrpcpb.AlreadyExist":    "1 key bytes",
	"kvrpcpb.TxnNotFound":     "1 start_ts uint64, 2 primary_key bytes",
	"kvrpcpb.CommitTsExpired": "1 start_ts uint64, 2 attempted_commit_ts uint64, 3 key bytes, 4 min_commit_ts uint64",
	"kvrpcpb.AssertionFailed": "1 start_ts uint64, 2 key bytes, 3 assertion kvrpcpb.Assertion, 4 existing_start_ts " +
		"uint64, 5 existing_commit_ts uint64",
	"kvrpcpb.PrimaryMismatch": "1 lock_info kvrpcpb.LockInfo",
	"kvrpcpb.TxnLockNotFound": "1 key bytes",
	"kvrpcpb.GetRequest":      "1 context kvrpcpb.Context, 2 key bytes, 3 version uint64, 4 need_commit_ts bool",
	"kvrpcpb.GetResponse": "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError, 3 value bytes, 4 not_found bool, 7 " +
		"commit_ts uint64",
	"kvrpcpb.BatchGetRequest":  "1 context kvrpcpb.Context, 2 keys []bytes, 3 version uint64, 4 need_commit_ts bool",
	"kvrpcpb.BatchGetResponse": "1 region_error errorpb.Error, 2 pairs []kvrpcpb.KvPair",
	"kvrpcpb.ScanRequest": "1 context kvrpcpb.Context, 2 start_key bytes, 3 limit uint32, 4 version uint64, 5 key_only " +
		"bool, 6 reverse bool, 7 end_key bytes",
	"kvrpcpb.ScanResponse": "1 region_error errorpb.Error, 2 pairs []kvrpcpb.KvPair",
	"kvrpcpb.PrewriteRequest": "1 context kvrpcpb.Context, 2 mutations []kvrpcpb.Mutation, 3 primary_lock bytes, 4 " +
		"start_version uint64, 5 lock_ttl uint64, 7 pessimistic_actions []kvrpcpb.PrewriteRequest.PessimisticAction, " +
		"8 txn_size uint64, 9 for_update_ts uint64, 10 min_commit_ts uint64, " +
		"11 use_async_commit bool, 12 secondaries []bytes, 13 try_one_pc bool, 14 max_commit_ts uint64, 15 assertion_level " +
		"kvrpcpb.AssertionLevel, 16 for_update_ts_constraints []kvrpcpb.PrewriteRequest.ForUpdateTSConstraint",
	"kvrpcpb.PrewriteRequest.ForUpdateTSConstraint": "1 index uint32, 2 expected_for_update_ts uint64",
	"kvrpcpb.PrewriteResponse":                      "1 region_error errorpb.Error, 2 errors []kvrpcpb.KeyError, 3 min_commit_ts uint64, 4 one_pc_commit_ts uint64",
	"kvrpcpb.CheckSecondaryLocksRequest":            "1 context kvrpcpb.Context, 2 keys []bytes, 3 start_version uint64",
	"kvrpcpb.CheckSecondaryLocksResponse":           "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError, 3 locks []kvrpcpb.LockInfo, 4 commit_ts uint64",
	"errorpb.MaxTimestampNotSynced":                 "",
	"kvrpcpb.CommitRequest": "1 context kvrpcpb.Context, 2 start_version uint64, 3 keys []bytes, 4 commit_version " +
		"uint64",
	"kvrpcpb.CommitResponse":        "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError, 3 commit_version uint64",
	"kvrpcpb.BatchRollbackRequest":  "1 context kvrpcpb.Context, 2 start_version uint64, 3 keys []bytes",
	"kvrpcpb.BatchRollbackResponse": "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError",
	"kvrpcpb.CheckTxnStatusRequest": "1 context kvrpcpb.Context, 2 primary_key bytes, 3 lock_ts uint64, " +
		"4 caller_start_ts uint64, 5 current_ts uint64, 6 rollback_if_not_exist bool, 7 force_sync_commit bool, " +
		"8 resolving_pessimistic_lock bool, 9 verify_is_primary bool",
	"kvrpcpb.CheckTxnStatusResponse": "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError, 3 lock_ttl uint64, 4 " +
		"commit_version uint64, 5 action kvrpcpb.Action, 6 lock_info kvrpcpb.LockInfo",
	"kvrpcpb.TxnHeartBeatRequest": "1 context kvrpcpb.Context, 2 primary_lock bytes, 3 start_version uint64, 4 " +
		"advise_lock_ttl uint64",
	"kvrpcpb.TxnHeartBeatResponse": "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError, 3 lock_ttl uint64",
	"kvrpcpb.ScanLockRequest": "1 context kvrpcpb.Context, 2 max_version uint64, 3 start_key bytes, 4 limit uint32, 5 " +
		"end_key bytes",
	"kvrpcpb.ScanLockResponse": "1 region_error errorpb.Error, 3 locks []kvrpcpb.LockInfo",
	"kvrpcpb.TxnInfo":          "1 txn uint64, 2 status uint64",
	"kvrpcpb.ResolveLockRequest": "1 context kvrpcpb.Context, 2 start_version uint64, 3 commit_version uint64, 4 " +
		"txn_infos []kvrpcpb.TxnInfo, 5 keys []bytes",
	"kvrpcpb.CleanupRequest":               "1 context kvrpcpb.Context, 2 key bytes, 3 start_version uint64, 4 current_ts uint64",
	"kvrpcpb.CleanupResponse":              "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError, 3 commit_version uint64",
	"kvrpcpb.ResolveLockResponse":          "1 region_error errorpb.Error, 2 error kvrpcpb.KeyError",
	"kvrpcpb.DeleteRangeRequest":           "1 context kvrpcpb.Context, 2 start_key bytes, 3 end_key bytes, 4 notify_only bool",
	"kvrpcpb.DeleteRangeResponse":          "1 region_error errorpb.Error",
	"kvrpcpb.SplitRegionRequest":           "1 context kvrpcpb.Context, 3 split_keys []bytes, 4 is_raw_kv bool",
	"kvrpcpb.SplitRegionResponse":          "1 region_error errorpb.Error, 4 regions []metapb.Region",
	"pdpb.GCState":                         "3 txn_safe_point uint64, 4 gc_safe_point uint64, 5 gc_barriers []pdpb.GCBarrierInfo",
	"pdpb.GCBarrierInfo":                   "1 barrier_id string, 2 barrier_ts uint64, 3 ttl_seconds int64",
	"pdpb.SetGCBarrierRequest":             "1 header pdpb.RequestHeader, 3 barrier_id string, 4 barrier_ts uint64, 5 ttl_seconds int64",
	"pdpb.SetGCBarrierResponse":            "1 header pdpb.ResponseHeader, 2 new_barrier_info pdpb.GCBarrierInfo",
	"pdpb.DeleteGCBarrierRequest":          "1 header pdpb.RequestHeader, 3 barrier_id string",
	"pdpb.DeleteGCBarrierResponse":         "1 header pdpb.ResponseHeader, 2 deleted_barrier_info pdpb.GCBarrierInfo",
	"pdpb.UpdateServiceGCSafePointRequest": "1 header pdpb.RequestHeader, 2 service_id bytes, 3 TTL int64, 4 safe_point uint64",
	"pdpb.UpdateServiceGCSafePointResponse": "1 header pdpb.ResponseHeader, 2 service_id bytes, 3 TTL int64, 4 min_safe_point " +
		"uint64",
	"pdpb.GetGCStateRequest":          "1 header pdpb.RequestHeader",
	"pdpb.GetGCStateResponse":         "1 header pdpb.ResponseHeader, 2 gc_state pdpb.GCState",
	"pdpb.AdvanceTxnSafePointRequest": "1 header pdpb.RequestHeader, 3 target uint64",
	"pdpb.AdvanceTxnSafePointResponse": "1 header pdpb.ResponseHeader, 2 old_txn_safe_point uint64, 3 " +
		"new_txn_safe_point uint64",
	"pdpb.UpdateGCSafePointRequest":  "1 header pdpb.RequestHeader, 2 safe_point uint64",
	"pdpb.UpdateGCSafePointResponse": "1 header pdpb.ResponseHeader, 2 new_safe_point uint64",
	"kvrpcpb.PessimisticLockRequest": "1 context kvrpcpb.Context, 2 mutations []kvrpcpb.Mutation, 3 primary_lock bytes, " +
		"4 start_version uint64, 5 lock_ttl uint64, 6 for_update_ts uint64, 8 wait_timeout int64, 10 return_values " +
		"bool, 11 min_commit_ts uint64, 12 check_existence bool, 13 lock_only_if_exists bool, 14 wake_up_mode " +
		"kvrpcpb.PessimisticLockWakeUpMode",
	"kvrpcpb.PessimisticLockResponse": "1 region_error errorpb.Error, 2 errors []kvrpcpb.KeyError, 5 values []bytes, 6 " +
		"not_founds []bool, 8 results []kvrpcpb.PessimisticLockKeyResult",
	"kvrpcpb.PessimisticLockKeyResult": "1 type kvrpcpb.PessimisticLockKeyResultType, 2 value bytes, 3 existence bool, " +
		"4 locked_with_conflict_ts uint64",
	"kvrpcpb.PessimisticRollbackRequest": "1 context kvrpcpb.Context, 2 start_version uint64, 3 for_update_ts uint64, 4 " +
		"keys []bytes",
	"kvrpcpb.PessimisticRollbackResponse": "1 region_error errorpb.Error",
}

// tikvEnums lists kvproto's values for the enums in our subset.
var tikvEnums = map[string]string{
	"metapb.StoreState": "Up=0 Offline=1 Tombstone=2",
	"metapb.PeerRole":   "Voter=0 Learner=1 IncomingVoter=2 DemotingVoter=3",
	"pdpb.ErrorType": "OK=0 UNKNOWN=1 NOT_BOOTSTRAPPED=2 STORE_TOMBSTONE=3 ALREADY_BOOTSTRAPPED=4 " +
		"INCOMPATIBLE_VERSION=5 REGION_NOT_FOUND=6 DUPLICATED_ENTRY=8 ENTRY_NOT_FOUND=9 INVALID_VALUE=10",
	"pdpb.OperatorStatus":    "SUCCESS=0 TIMEOUT=1 CANCEL=2 REPLACE=3 RUNNING=4",
	"pdpb.ConfChangeType":    "AddNode=0 RemoveNode=1 AddLearnerNode=2",
	"pdpb.CheckPolicy":       "SCAN=0 APPROXIMATE=1 USEKEY=2",
	"kvrpcpb.IsolationLevel": "SI=0 RC=1",
	"kvrpcpb.Op":             "Put=0 Del=1 Lock=2 Insert=4 PessimisticLock=5 CheckNotExists=6",
	"kvrpcpb.Assertion":      "None=0 Exist=1 NotExist=2",
	"kvrpcpb.AssertionLevel": "Off=0 Strict=2",
	"kvrpcpb.Action": "NoAction=0 TTLExpireRollback=1 LockNotExistRollback=2 MinCommitTSPushed=3 " +
		"TTLExpirePessimisticRollback=4 LockNotExistDoNothing=5",
	"kvrpcpb.PessimisticLockWakeUpMode":    "WakeUpModeNormal=0 WakeUpModeForceLock=1",
	"kvrpcpb.PessimisticLockKeyResultType": "LockResultNormal=0 LockResultLockedWithConflict=1 LockResultFailed=2",
}

// tikvServices lists the path and signature of each RPC that our subset shares with kvproto.
var tikvServices = map[string]string{
	"/pdpb.PD/GetMembers":      "pdpb.GetMembersRequest -> pdpb.GetMembersResponse",
	"/pdpb.PD/Tso":             "stream pdpb.TsoRequest -> stream pdpb.TsoResponse",
	"/pdpb.PD/Bootstrap":       "pdpb.BootstrapRequest -> pdpb.BootstrapResponse",
	"/pdpb.PD/IsBootstrapped":  "pdpb.IsBootstrappedRequest -> pdpb.IsBootstrappedResponse",
	"/pdpb.PD/AllocID":         "pdpb.AllocIDRequest -> pdpb.AllocIDResponse",
	"/pdpb.PD/GetStore":        "pdpb.GetStoreRequest -> pdpb.GetStoreResponse",
	"/pdpb.PD/PutStore":        "pdpb.PutStoreRequest -> pdpb.PutStoreResponse",
	"/pdpb.PD/GetAllStores":    "pdpb.GetAllStoresRequest -> pdpb.GetAllStoresResponse",
	"/pdpb.PD/StoreHeartbeat":  "pdpb.StoreHeartbeatRequest -> pdpb.StoreHeartbeatResponse",
	"/pdpb.PD/RegionHeartbeat": "stream pdpb.RegionHeartbeatRequest -> stream pdpb.RegionHeartbeatResponse",
	"/pdpb.PD/GetRegion":       "pdpb.GetRegionRequest -> pdpb.GetRegionResponse",
	"/pdpb.PD/GetPrevRegion":   "pdpb.GetRegionRequest -> pdpb.GetRegionResponse",
	"/pdpb.PD/GetRegionByID":   "pdpb.GetRegionByIDRequest -> pdpb.GetRegionResponse",
	"/pdpb.PD/SplitRegions":    "pdpb.SplitRegionsRequest -> pdpb.SplitRegionsResponse",
	"/pdpb.PD/ScatterRegion":   "pdpb.ScatterRegionRequest -> pdpb.ScatterRegionResponse",
	"/pdpb.PD/GetOperator":     "pdpb.GetOperatorRequest -> pdpb.GetOperatorResponse",
	"/pdpb.PD/QueryRegion":     "stream pdpb.QueryRegionRequest -> stream pdpb.QueryRegionResponse",
	"/pdpb.PD/ScanRegions":     "pdpb.ScanRegionsRequest -> pdpb.ScanRegionsResponse",
	"/pdpb.PD/AskBatchSplit":   "pdpb.AskBatchSplitRequest -> pdpb.AskBatchSplitResponse",

	"/tikvpb.Tikv/RawGet":                "kvrpcpb.RawGetRequest -> kvrpcpb.RawGetResponse",
	"/tikvpb.Tikv/RawBatchGet":           "kvrpcpb.RawBatchGetRequest -> kvrpcpb.RawBatchGetResponse",
	"/tikvpb.Tikv/RawPut":                "kvrpcpb.RawPutRequest -> kvrpcpb.RawPutResponse",
	"/tikvpb.Tikv/RawBatchPut":           "kvrpcpb.RawBatchPutRequest -> kvrpcpb.RawBatchPutResponse",
	"/tikvpb.Tikv/RawDelete":             "kvrpcpb.RawDeleteRequest -> kvrpcpb.RawDeleteResponse",
	"/tikvpb.Tikv/RawBatchDelete":        "kvrpcpb.RawBatchDeleteRequest -> kvrpcpb.RawBatchDeleteResponse",
	"/tikvpb.Tikv/RawScan":               "kvrpcpb.RawScanRequest -> kvrpcpb.RawScanResponse",
	"/tikvpb.Tikv/RawDeleteRange":        "kvrpcpb.RawDeleteRangeRequest -> kvrpcpb.RawDeleteRangeResponse",
	"/tikvpb.Tikv/RawGetKeyTTL":          "kvrpcpb.RawGetKeyTTLRequest -> kvrpcpb.RawGetKeyTTLResponse",
	"/tikvpb.Tikv/RawChecksum":           "kvrpcpb.RawChecksumRequest -> kvrpcpb.RawChecksumResponse",
	"/tikvpb.Tikv/RawCompareAndSwap":     "kvrpcpb.RawCASRequest -> kvrpcpb.RawCASResponse",
	"/tikvpb.Tikv/BatchCommands":         "stream tikvpb.BatchCommandsRequest -> stream tikvpb.BatchCommandsResponse",
	"/tikvpb.Tikv/KvGet":                 "kvrpcpb.GetRequest -> kvrpcpb.GetResponse",
	"/tikvpb.Tikv/KvScan":                "kvrpcpb.ScanRequest -> kvrpcpb.ScanResponse",
	"/tikvpb.Tikv/KvPrewrite":            "kvrpcpb.PrewriteRequest -> kvrpcpb.PrewriteResponse",
	"/tikvpb.Tikv/KvTxnHeartBeat":        "kvrpcpb.TxnHeartBeatRequest -> kvrpcpb.TxnHeartBeatResponse",
	"/tikvpb.Tikv/KvCheckTxnStatus":      "kvrpcpb.CheckTxnStatusRequest -> kvrpcpb.CheckTxnStatusResponse",
	"/tikvpb.Tikv/KvCheckSecondaryLocks": "kvrpcpb.CheckSecondaryLocksRequest -> kvrpcpb.CheckSecondaryLocksResponse",
	"/tikvpb.Tikv/KvCommit":              "kvrpcpb.CommitRequest -> kvrpcpb.CommitResponse",
	"/tikvpb.Tikv/KvBatchGet":            "kvrpcpb.BatchGetRequest -> kvrpcpb.BatchGetResponse",
	"/tikvpb.Tikv/KvBatchRollback":       "kvrpcpb.BatchRollbackRequest -> kvrpcpb.BatchRollbackResponse",
	"/tikvpb.Tikv/KvScanLock":            "kvrpcpb.ScanLockRequest -> kvrpcpb.ScanLockResponse",
	"/tikvpb.Tikv/KvCleanup":             "kvrpcpb.CleanupRequest -> kvrpcpb.CleanupResponse",
	"/tikvpb.Tikv/KvResolveLock":         "kvrpcpb.ResolveLockRequest -> kvrpcpb.ResolveLockResponse",
	"/tikvpb.Tikv/KvDeleteRange":         "kvrpcpb.DeleteRangeRequest -> kvrpcpb.DeleteRangeResponse",
	"/tikvpb.Tikv/SplitRegion":           "kvrpcpb.SplitRegionRequest -> kvrpcpb.SplitRegionResponse",
	"/pdpb.PD/GetGCState":                "pdpb.GetGCStateRequest -> pdpb.GetGCStateResponse",
	"/pdpb.PD/AdvanceTxnSafePoint":       "pdpb.AdvanceTxnSafePointRequest -> pdpb.AdvanceTxnSafePointResponse",
	"/pdpb.PD/UpdateServiceGCSafePoint":  "pdpb.UpdateServiceGCSafePointRequest -> pdpb.UpdateServiceGCSafePointResponse",
	"/pdpb.PD/SetGCBarrier":              "pdpb.SetGCBarrierRequest -> pdpb.SetGCBarrierResponse",
	"/pdpb.PD/DeleteGCBarrier":           "pdpb.DeleteGCBarrierRequest -> pdpb.DeleteGCBarrierResponse",
	"/pdpb.PD/UpdateGCSafePoint":         "pdpb.UpdateGCSafePointRequest -> pdpb.UpdateGCSafePointResponse",
	"/tikvpb.Tikv/KvPessimisticLock":     "kvrpcpb.PessimisticLockRequest -> kvrpcpb.PessimisticLockResponse",
	"/tikvpb.Tikv/KVPessimisticRollback": "kvrpcpb.PessimisticRollbackRequest -> kvrpcpb.PessimisticRollbackResponse",
}
