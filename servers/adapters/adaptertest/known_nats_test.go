package adaptertest_test

import (
	"slices"

	"ordeal/checker/anomaly"
	"ordeal/harness/known"
)

// natsCases returns a case for each rule in the ordeal.yaml of NATS, in the same order.
func natsCases() []ruleCase { return slices.Concat(natsCrashes(), natsOutages(), natsLosses()) }

func outage(message string) observed { return failure(known.KindNoRecovery, message) }

func divergence(view, field string) observed {
	return failure(known.KindDiverged, "view "+view+": "+field+` is "7" on n1 but "9" on n2`)
}

func natsCrashes() []ruleCase {
	const server = "github.com/nats-io/nats-server/v2/server/"
	const exits = "n3 exited 30 times in a row, log: "
	const bounds = "runtime error: slice bounds out of range "
	return []ruleCase{
		{
			name:    "panic in recoverAEK or decryptMeta",
			bug:     crash(server+"filestore.go:recoverAEK", bounds+"[24:0]"),
			similar: crash(server+"filestore.go:recoverMsgBlock", bounds+"[24:0]"),
		},
		{
			name:    "panic in recoverAEK or decryptMeta",
			bug:     failure(known.KindFailedStart, exits+`"panic: `+bounds+`[24:0]"`),
			similar: failure(known.KindFailedStart, exits+`"panic: `+bounds+`[8:0]"`),
		},
		{
			name:    "panic in processSnapshot",
			bug:     crash(server+"jetstream_cluster.go:processSnapshot", nilPointer),
			similar: crash(server+"jetstream_cluster.go:processSnapshot", "close of closed channel"),
		},
	}
}

func natsOutages() []ruleCase {
	const mirror = "replicas of a mirror differ or stop"
	truncated := failure(`assertion "WAL truncate lost commits"`, "Failed assertion on n1: WAL truncate lost commits")
	leaderless := outage("n1 is not serving (nats: KV_ordeal has no leader)")
	return []ruleCase{
		{
			name:    mirror,
			bug:     divergence("end of stream GEN1_MIRROR", "last_seq"),
			similar: divergence("end of stream GEN1", "last_seq"),
		},
		{
			name:    mirror,
			bug:     failure("assertion", `{"err":"last sequence mismatch","stream":"GEN2_MIRROR"}`),
			similar: failure("assertion", `{"err":"last sequence mismatch","stream":"GEN2"}`),
		},
		{
			name:    mirror,
			bug:     outage("stream '$G > GEN1_MIRROR' is not current: cluster node skew detected"),
			similar: outage("stream '$G > GEN1' is not current: cluster node skew detected"),
		},
		{
			name:    "health checks keep reporting an assignment error",
			bug:     outage("stream '$G > GEN1' is not current: stream assignment error"),
			similar: outage("stream '$G > GEN1' is not current: stream not found"),
		},
		{
			name:    "a restart shrinks the backlog of a last_per_subject consumer",
			bug:     failure("restart changed a view", `view backlog of last_per_subject consumer C: num_pending is "3"`),
			similar: failure("restart changed a view", `view backlog of all consumer C: num_pending is "3"`),
		},
		{
			name:    "a write error stops a stream",
			bug:     failure("assertion", `Stream encountered write error {"err":"insufficient resources"}`),
			similar: failure("assertion", `Stream encountered write error {"err":"malformed or corrupt message"}`),
		},
		{
			name:    "a replica of a sealed stream stops",
			bug:     failure("assertion", `Stream encountered write error {"err":"sealed stream"}`),
			similar: failure("assertion", `Stream encountered write error {"err":"stream closed"}`),
		},
		{
			name:    "assertion in truncateWAL",
			bug:     truncated.logging("[WRN] Wrong index, ae is 7"),
			similar: truncated.logging("[WRN] Resetting WAL state"),
		},
		{
			name:    "a stream stays leaderless",
			bug:     leaderless.logging("[WRN] catchup aborted, no leader"),
			similar: leaderless.logging("[WRN] catchup stalled"),
		},
	}
}

func natsLosses() []ruleCase {
	aborted := failure(anomaly.AbortedRead, "c1's cas failed").refused("nats: wrong last sequence: 7")
	excess := failure(anomaly.Overcount, `c2 read "2", although the increments invoked by 1 s total only 1`)
	excess.Workload = "counter"
	limits := divergence("contents of limits stream GEN1", "messages")
	interest := divergence("contents of interest stream GEN1", "first_seq")
	reset := failure("assertion", `Reset clustered state {"err":"last sequence mismatch","stream":"GEN3"}`)
	reset.Settings = map[string]string{"sync_interval": "default"}
	resetting := outage("n2 is not serving (group node unhealthy)").
		logging("[ERR] Error applying stream entries to '$G > KV_ordeal': last sequence mismatch")
	resetting.Settings = reset.Settings
	const reverted = "ordeal: the power loss reverted unsynced changes of jetstream/"
	end := divergence("end of stream KV_ordeal", "last_seq")
	converted := limits
	converted.ChangedSettings = map[string][]string{"cipher": {"aes"}}
	return []ruleCase{
		{
			name:    "a replica skips new messages after a power loss",
			bug:     end.afterBlackout("default").beforePowerLoss(reverted + "$SYS/_js_/S-R3F-eOv2GfyN/msgs/2.blk"),
			similar: end.afterBlackout("default").beforePowerLoss(reverted + "$G/streams/KV_ordeal/msgs/8.blk"),
		},
		{
			name:    "a replica skips new messages after a power loss",
			bug:     reset.beforePowerLoss("[INF] Server is ready"),
			similar: reset,
		},
		{
			name:    "a replica skips new messages after a power loss",
			bug:     resetting.beforePowerLoss(reverted + "$SYS/_js_/S-R3F-eOv2GfyN/msgs/2.blk"),
			similar: resetting.beforePowerLoss(reverted + "$G/streams/KV_ordeal/msgs/8.blk"),
		},
		{
			name:    "a refused write takes effect",
			bug:     aborted.during("disk store(2) stalls"),
			similar: aborted.refused("nats: maximum messages exceeded").during("disk store(2) stalls"),
		},
		{
			name:    "a refused write takes effect",
			bug:     aborted.logging("[WRN] Detected another leader with higher term"),
			similar: aborted.during("kill store(2)"),
		},
		{
			name:    "a refused write takes effect",
			bug:     excess.logging("[INF] JetStream cluster new stream leader for '$G > KV_ordeal'"),
			similar: excess.logging("[INF] JetStream cluster new stream leader for '$G > GEN1'"),
		},
		{
			name:    "a restart corrupts a compressed stream",
			bug:     outage("error reading compression reader: s2: corrupt input"),
			similar: outage("error reading message block: corrupt input"),
		},
		{
			name:    "a replica loses messages if power fails in a catchup",
			bug:     limits.beforePowerLoss("[INF] Catchup for stream '$G > GEN1' complete"),
			similar: limits.beforePowerLoss("[INF] JetStream cluster new stream leader"),
		},
		{
			name:    "messages are lost while encryption is enabled",
			bug:     converted.beforePowerLoss("[INF]   Encrypting stream '$G > GEN1'"),
			similar: converted.logging("[INF]   Encrypting stream '$G > GEN1'"), // nothing has interrupted it
		},
		{
			name:    "purged messages return after a restart",
			bug:     limits.after(`Purge(GEN1 {"keep":3}), sent 1ms ago: ok`),
			similar: limits.after(`Purge(GEN1 {"seq":3}), sent 1ms ago: ok`),
		},
		{
			name:    "a consumer loses messages after its filter is removed",
			bug:     interest.after("ConsumerUpdate(GEN1 C), sent 1ms ago: ok"),
			similar: interest.after("ConsumerCreate(GEN1 C), sent 1ms ago: ok"),
		},
	}
}
