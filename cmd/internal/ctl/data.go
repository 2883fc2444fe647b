package ctl

import (
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/harness/runs"
	"ordeal/internal/kv/version"
	"ordeal/internal/phrase"
	"ordeal/system/mvcc"
)

// scanMax is the maximum number of pairs that a scan prints.
const scanMax = 100

// pair is a key-value pair. JSON encodes both in base64.
type pair struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// isTransactional reports whether the cluster serves the transactional API instead of the raw API.
func (inv *invocation) isTransactional() (bool, error) {
	all, err := inv.kv.Stores()
	return slices.ContainsFunc(all, daemon.ServesTxn), err
}

// regionKey returns key in the form used for region boundaries, which is MVCC-encoded in a
// transactional cluster.
func (inv *invocation) regionKey(key string) ([]byte, error) {
	txn, err := inv.isTransactional()
	if err != nil {
		return nil, err
	}
	if txn {
		return mvcc.Encode([]byte(key)), nil
	}
	return []byte(key), nil
}

// withKVClient adapts run to use the raw or the transactional client, whichever the cluster serves.
func withKVClient(run func(*invocation, cluster.KeyValues, []string) error) func(*invocation, []string) error {
	return func(inv *invocation, args []string) error {
		txn, err := inv.isTransactional()
		if err != nil {
			return err
		}
		if txn {
			return run(inv, inv.kv.Txn(), args)
		}
		return run(inv, inv.kv, args)
	}
}

// get prints the value of a key as it is, without quoting. The result is negative if the key is
// absent.
func get(inv *invocation, c cluster.KeyValues, args []string) error {
	value, found, _, err := c.Get([]byte(args[0]))
	if err != nil {
		return err
	}
	if !found {
		return negativef("key %s not found", formatBytes([]byte(args[0])))
	}
	text := string(value)
	if inv.Terminal {
		text = phrase.EscapeControls(text)
	}
	return inv.print(pair{Key: []byte(args[0]), Value: value}, func() { fmt.Fprintln(inv.Out, text) })
}

// put writes the value args[1] to the key args[0].
func put(inv *invocation, c cluster.KeyValues, args []string) error {
	_, err := c.Put([]byte(args[0]), []byte(args[1]))
	return inv.confirm(err)
}

// remove deletes the key args[0].
func remove(inv *invocation, c cluster.KeyValues, args []string) error {
	_, err := c.Delete([]byte(args[0]))
	return inv.confirm(err)
}

// purge removes all values of a broken transactional key. args[0] is the key in hexadecimal,
// because an argument cannot hold every byte.
func purge(inv *invocation, args []string) error {
	key, err := hex.DecodeString(args[0])
	if err != nil || len(key) == 0 {
		return runs.Usagef("invalid key %q: pass it in hexadecimal, as `ordeal ctl doctor` prints it", args[0])
	}
	isBroken, err := inv.status.IsKeyBroken(inv.ctx, inv.Topology, key)
	if err != nil {
		return err
	}
	if !isBroken {
		return negativef("no store reports key %s as broken; to remove an intact key, use `ordeal ctl delete`",
			formatBytes(key))
	}
	if err := inv.checkMayDeleteRange(); err != nil {
		return err
	}
	if err := inv.requireYes(fmt.Sprintf("This erases all versions of key %s.", formatBytes(key))); err != nil {
		return err
	}
	_, _, err = inv.kv.Txn().DeleteRange(key, append(slices.Clip(key), 0))
	return inv.confirm(err)
}

const (
	// versionRiseTimeout is the time that a new cluster gets to reach its version.
	versionRiseTimeout = 3 * time.Second
	// versionPollInterval is the pause between two queries meanwhile.
	versionPollInterval = 100 * time.Millisecond
)

// checkMayDeleteRange returns an error unless all stores can safely delete a transactional range.
// During an upgrade, the old builds would delete their parts of the range, and the new ones would
// refuse.
func (inv *invocation) checkMayDeleteRange() error {
	for end := inv.proc.Now().Add(versionRiseTimeout); ; inv.proc.Sleep(versionPollInterval) {
		versions, err := inv.kv.Versions()
		current := version.Version(versions.GetCluster().GetVersion())
		if err != nil || current >= version.V5 {
			return err
		}
		if versions.GetCluster().GetHeld() || inv.proc.Now() >= end {
			return fmt.Errorf("at cluster version %d, deleting a range could roll back transactions outside it: "+
				"upgrade all nodes, and run `ordeal ctl version release` first. Nothing was changed", current)
		}
	}
}

// keyRange returns the range that the optional arguments FROM and TO select. A missing bound is
// nil, which means unbounded.
func keyRange(args []string) (from, to []byte) {
	if len(args) > 0 {
		from = []byte(args[0])
	}
	if len(args) > 1 {
		to = []byte(args[1])
	}
	return from, to
}

// scan prints at most scanMax pairs of a range, with unprintable keys and values quoted.
func scan(inv *invocation, c cluster.KeyValues, args []string) error {
	from, to := keyRange(args)
	found, _, err := c.Scan(from, to, scanMax)
	if err != nil {
		return err
	}
	pairs := []pair{} // JSON shows [] rather than null
	for _, kv := range found {
		pairs = append(pairs, pair{Key: kv.GetKey(), Value: kv.GetValue()})
	}
	return inv.print(pairs, func() {
		for _, kv := range pairs {
			fmt.Fprintf(inv.Out, "%s\t%s\n", formatBytes(kv.Key), formatBytes(kv.Value))
		}
		if len(pairs) == scanMax {
			fmt.Fprintf(inv.Out, "(%d pairs; more may follow after %s)\n", scanMax, formatBytes(pairs[scanMax-1].Key))
		}
	})
}

// cas performs a compare-and-swap, in which "-" as the old value stands for an absent key. If it
// does not swap, the result is negative and shows the current value.
func cas(inv *invocation, c cluster.KeyValues, args []string) error {
	key := []byte(args[0])
	oldValue := []byte(args[1])
	newValue := []byte(args[2])
	wantAbsent := args[1] == "-"
	swapped, seen, found, _, err := c.CompareAndSwap(key, oldValue, wantAbsent, newValue)
	switch {
	case err != nil:
		return err
	case swapped:
		return inv.confirm(nil)
	case !found:
		return negativef("key %s not found", formatBytes(key))
	}
	return negativef("current value is %s", formatBytes(seen))
}
