#!/bin/bash -eu
# Builds the fuzz targets for OSS-Fuzz and ClusterFuzzLite. The arguments on each line are the
# package, the fuzz target and the name of the fuzzer.
module=$(go list -m)
compile_native_go_fuzzer_v2 "$module/checker" FuzzHistory checker_history
compile_native_go_fuzzer_v2 "$module/checker" FuzzJSONL checker_jsonl
compile_native_go_fuzzer_v2 "$module/checker/formats" FuzzEDN checker_formats_edn
compile_native_go_fuzzer_v2 "$module/nemesis" FuzzParseSchedule nemesis_parse_schedule
compile_native_go_fuzzer_v2 "$module/pd" FuzzStep pd_step
compile_native_go_fuzzer_v2 "$module/system/backup" FuzzFile backup_file
compile_native_go_fuzzer_v2 "$module/system/backup" FuzzPairs backup_pairs
compile_native_go_fuzzer_v2 "$module/internal/kv/engine" FuzzKeys engine_keys
compile_native_go_fuzzer_v2 "$module/internal/kv/engine/wal" FuzzRecovery engine_turnlog
compile_native_go_fuzzer_v2 "$module/internal/kv/proto/region" FuzzKeys region_keys
compile_native_go_fuzzer_v2 "$module/system/store" FuzzPacket store_packet
compile_native_go_fuzzer_v2 "$module/system/store" FuzzRequest store_request
compile_native_go_fuzzer_v2 "$module/servers/adapters/internal/etcd" FuzzResponseError etcd_refusals
compile_native_go_fuzzer_v2 "$module/servers/adapters/internal/zookeeper" FuzzFrames zookeeper_frames
compile_native_go_fuzzer_v2 "$module/system/mvcc" FuzzEncode store_mvcc_encode
compile_native_go_fuzzer_v2 "$module/system/tikvrpc" FuzzBatch server_batch
compile_native_go_fuzzer_v2 "$module/cluster/simtest" FuzzSchedule runs_schedule
compile_native_go_fuzzer_v2 "$module/cluster/simtest" FuzzSummary runs_summary
