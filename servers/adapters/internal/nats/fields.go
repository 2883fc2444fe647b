package nats

import (
	"time"

	"ordeal/internal/apigen"
	"ordeal/internal/xrand"
)

// object is a JSON object of the JetStream API. Unlike the client library's types, it holds only the
// fields that were chosen, and servers reject fields that they do not know.
type object = apigen.Object

// field describes how to generate one field of a configuration or a request, or one header.
type field struct {
	// name is the key in JSON, or the name of the header.
	name string
	// since is the first minor version of NATS 2 that has the field, or 0 for all.
	since int
	// value chooses a value. It returns nil if the field does not apply.
	value func(d *draw) any
	// common is set if most objects have the field, in all runs.
	common bool
	// fixed is set if updates leave the field alone.
	fixed bool
	// removes is set if the field lets a stream remove messages by itself.
	removes bool
	// neutral is set if a replica stores the same messages whenever it learns of an update.
	neutral bool
}

// oneOf returns a field.value that yields one of the choices.
func oneOf(choices ...any) func(*draw) any {
	return func(d *draw) any { return xrand.Pick(d.Rand, choices...) }
}

// upTo returns a field.value that yields a number from 1 to 1<<bits. Each order of magnitude is
// about equally likely.
func upTo(bits int) func(*draw) any {
	return func(d *draw) any { return d.amount(bits) }
}

// Values of several fields.
var (
	enabled  = oneOf(true)
	duration = oneOf(200*time.Millisecond, time.Second, 3*time.Second, 10*time.Second)
	label    = oneOf("a", "b")
	metadata = oneOf(object{"owner": "a"}, object{"owner": "b"})
)

// streamFields has the fields of a stream's configuration. The limits are small enough for a run to
// reach them.
var streamFields = []field{
	{name: "description", value: label, neutral: true},
	{name: "metadata", value: metadata, neutral: true},
	{name: "retention", value: (*draw).retention, common: true},
	{name: "storage", value: oneOf("memory", "file"), fixed: true},
	{name: "num_replicas", value: (*draw).replicaCount, common: true, neutral: true},
	{name: "placement", value: oneOf(object{"cluster": "ordeal"}), neutral: true},
	{name: "persist_mode", since: 12, value: oneOf("async"), fixed: true},
	{name: "compression", value: oneOf("s2"), neutral: true},
	{name: "first_seq", value: upTo(10), fixed: true},
	{name: "max_consumers", value: upTo(2), neutral: true},
	{name: "consumer_limits", value: oneOf(object{"max_ack_pending": 20}), neutral: true},
	{name: "max_msgs", value: upTo(8), removes: true},
	{name: "max_bytes", value: oneOf(2000, 20_000, 100_000, 120_000), removes: true},
	{name: "max_age", value: duration, removes: true},
	{name: "max_msgs_per_subject", value: upTo(6), removes: true},
	{name: "max_msg_size", value: oneOf(200, 1000, 4000)},
	{name: "discard", value: oneOf("new")},
	{name: "discard_new_per_subject", value: enabled},
	{name: "duplicate_window", value: duration, common: true}, // the default outlasts a run
	{name: "mirror", value: (*draw).mirror, common: true, fixed: true},
	{name: "sources", value: (*draw).sources, common: true},
	{name: "subject_transform", value: (*draw).transform},
	{name: "republish", value: (*draw).republish, neutral: true},
	{name: "allow_direct", value: enabled, common: true, neutral: true},
	{name: "sealed", value: oneOf(true, nil, nil, nil)},
	{name: "deny_delete", value: enabled, neutral: true},
	{name: "deny_purge", value: oneOf(true, nil)},
	{name: "allow_rollup_hdrs", value: enabled, removes: true},
	{name: "allow_msg_ttl", since: 11, value: enabled, removes: true},
	{name: "subject_delete_marker_ttl", since: 11, value: oneOf(time.Second, 3*time.Second), removes: true},
	{name: "allow_msg_counter", since: 12, value: oneOf(true, nil), fixed: true},
	{name: "allow_atomic", since: 12, value: enabled},
	{name: "allow_msg_schedules", since: 12, value: enabled, removes: true},
	{name: "allow_batched", since: 14, value: enabled},
}

// consumerFields has the fields of a consumer's configuration.
var consumerFields = []field{
	{name: "description", value: label},
	{name: "metadata", value: metadata},
	{name: "deliver_policy", value: oneOf("all", "last", "new", "last_per_subject"), common: true, fixed: true},
	{name: "opt_start_seq", value: sequence, fixed: true},
	{name: "opt_start_time", value: (*draw).pastTime, fixed: true},
	{name: "ack_policy", value: oneOf("explicit", "all", "none"), common: true, fixed: true},
	{name: "ack_wait", value: duration, common: true},
	{name: "max_deliver", value: upTo(2)},
	{name: "backoff", value: oneOf([]time.Duration{100 * time.Millisecond, time.Second})},
	{name: "filter_subject", value: filter, common: true},
	{name: "filter_subjects", value: (*draw).filters},
	{name: "replay_policy", value: oneOf("original"), fixed: true},
	{name: "sample_freq", value: oneOf("50%", "100%")},
	{name: "max_ack_pending", value: upTo(4)},
	{name: "headers_only", value: enabled},
	{name: "inactive_threshold", value: oneOf(3*time.Second, 10*time.Second), fixed: true},
	{name: "num_replicas", value: (*draw).replicaCount},
	{name: "mem_storage", value: enabled, fixed: true},
	{name: "pause_until", since: 11, value: (*draw).futureTime, fixed: true},
}

// pullFields has the further fields of a pull consumer.
var pullFields = []field{
	{name: "max_waiting", value: upTo(2), fixed: true},
	{name: "max_batch", value: oneOf(8, 32)},
	{name: "max_expires", value: duration},
	{name: "max_bytes", value: oneOf(1000, 100_000)},
	{name: "priority_policy", since: 11, value: oneOf("overflow", "pinned_client")},
	{name: "priority_policy", since: 12, value: oneOf("prioritized", "pinned_client")},
	{name: "priority_timeout", since: 11, value: duration},
}

// pushFields has the further fields of a push consumer.
var pushFields = []field{
	{name: "deliver_subject", value: (*draw).deliverSubject},
	{name: "deliver_group", value: label, fixed: true},
	{name: "idle_heartbeat", value: oneOf(100*time.Millisecond, time.Second), fixed: true},
	{name: "flow_control", value: enabled, fixed: true},
	{name: "rate_limit_bps", value: oneOf(100_000, 10_000_000)},
}

// conflicts lists, for fields of a stream's configuration, those that must then be absent. Earlier
// entries take precedence.
var conflicts = []struct {
	// field is the name of the field that stays.
	field string
	// excludes names the fields that are dropped.
	excludes []string
}{
	{field: "mirror", excludes: []string{
		"subjects", "sources", "first_seq", "subject_transform", "subject_delete_marker_ttl",
		"allow_msg_counter", "allow_atomic", "allow_batched", "allow_msg_schedules",
	}},
	{field: "allow_msg_counter", excludes: []string{
		"retention", "discard", "allow_msg_ttl", "subject_delete_marker_ttl", "allow_msg_schedules",
	}},
	{field: "allow_msg_schedules", excludes: []string{"sources", "discard", "deny_purge"}},
	{field: "subject_delete_marker_ttl", excludes: []string{"deny_purge"}},
	{field: "allow_rollup_hdrs", excludes: []string{"deny_purge"}},
	{field: "allow_atomic", excludes: []string{"persist_mode"}},
	{field: "storage", excludes: []string{"persist_mode"}},
	{field: "max_age", excludes: []string{"duplicate_window"}},
}

// reconcileStream changes a stream's configuration so that its fields are valid together.
func reconcileStream(config object, replicas int) {
	for _, c := range conflicts {
		if config[c.field] == nil {
			continue
		}
		for _, name := range c.excludes {
			delete(config, name)
		}
	}
	if config["num_replicas"] == nil {
		config["num_replicas"] = replicas
	}
	if config["num_replicas"] != 1 {
		delete(config, "persist_mode")
	}
	if config["discard"] == nil || config["max_msgs_per_subject"] == nil {
		delete(config, "discard_new_per_subject")
	}
	if config["subject_delete_marker_ttl"] != nil {
		config["allow_msg_ttl"] = true
	}
}

// priorityGroup is the only priority group of a consumer that has any.
const priorityGroup = "group"

// reconcileConsumer changes a consumer's configuration so that its fields are valid together, and
// fit the retention policy in the configuration of its stream.
func reconcileConsumer(config, stream object) {
	if config["ack_policy"] == nil || stream["retention"] == "workqueue" {
		config["ack_policy"] = "explicit"
	}
	switch {
	case stream["retention"] == "workqueue":
		delete(config, "deliver_policy")
		delete(config, "opt_start_seq")
		delete(config, "opt_start_time")
	case config["opt_start_seq"] != nil:
		config["deliver_policy"] = "by_start_sequence"
		delete(config, "opt_start_time")
	case config["opt_start_time"] != nil:
		config["deliver_policy"] = "by_start_time"
	}
	if config["filter_subjects"] != nil {
		delete(config, "filter_subject")
	} else if config["deliver_policy"] == "last_per_subject" && config["filter_subject"] == nil {
		config["filter_subject"] = ">"
	}
	if config["ack_policy"] == "none" {
		delete(config, "max_ack_pending")
	}
	if backoff, ok := config["backoff"].([]time.Duration); ok {
		config["max_deliver"] = len(backoff) + 1
	}
	if config["flow_control"] != nil && config["idle_heartbeat"] == nil {
		config["idle_heartbeat"] = time.Second
	}
	delete(config, "priority_groups")
	if config["priority_policy"] != nil {
		config["priority_groups"] = []string{priorityGroup}
	}
	if config["priority_policy"] != "pinned_client" {
		delete(config, "priority_timeout")
	}
}
