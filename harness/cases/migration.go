package cases

import (
	"fmt"
	"strings"
	"time"

	"ordeal/harness/internal/retired"
	"ordeal/nemesis/fault"
)

// All versions derive their attempts in the same way, so their rates still hold. The versions 2 to 5 have
// only added keys to version 1. Version 6 has renamed some, and has replaced others with the fresh search.

// migrate converts the values of a file of the versions 1 to 5 to the current Version. It leaves a value
// of an unexpected type for the decoder to reject.
func migrate(values map[string]any) error {
	run, _ := values["run"].(map[string]any)
	rename(run, "with", "companions")
	rename(run, "no_heal", "unhealed")
	for _, key := range []string{"duration", "start_timeout", "election"} {
		if err := convertDuration(run, key); err != nil {
			return err
		}
	}
	if run["go_test"] == nil { // the attempts of a Go test are new seeds already
		values["search"] = map[string]any{"nemesis": run["nemesis"]}
	}

	// It is unknown how many attempts have had a need. Assuming all of them demands the most of an answer.
	if names, isList := values["needs"].([]any); isList {
		rate, _ := values["rate"].(map[string]any)
		needs := map[string]any{}
		for _, name := range names {
			needs[migrateNeed(fmt.Sprint(name))] = rate["attempts"]
		}
		values["needs"] = needs
	}
	deleteKeys(values, "doubtful", "rate_without_faults", "whole")

	recorded, _ := values["recorded"].([]any)
	for _, element := range recorded {
		r, _ := element.(map[string]any)
		deleteKeys(r, "check", "failed_at_s", "unfinished")
		config, _ := r["config"].(map[string]any)
		deleteKeys(config, "future", "observe")
	}
	return convertDuration(values, "effort")
}

// migrateNeed returns one of the Happenings with the current name of its fault or family.
func migrateNeed(name string) string {
	if family, step, ok := strings.Cut(name, inStep); ok {
		return fault.FamilyOf(retired.Selection(family)) + inStep + step
	}
	return retired.Plan(name)
}

// rename changes a key of an object, if the object has it.
func rename(object map[string]any, from, to string) {
	if value, ok := object[from]; ok {
		object[to] = value
		delete(object, from)
	}
}

// deleteKeys removes keys from an object.
func deleteKeys(object map[string]any, keys ...string) {
	for _, key := range keys {
		delete(object, key)
	}
}

// convertDuration replaces a text such as "1.5s" with nanoseconds, and adds that unit to its key.
func convertDuration(object map[string]any, key string) (err error) {
	if text, ok := object[key].(string); ok {
		object[key], err = time.ParseDuration(text)
		rename(object, key, key+"_ns")
	}
	return err
}
