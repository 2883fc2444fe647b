package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/workloads"
)

// clientOptions configures a client.
type clientOptions struct {
	// Read selects how the client reads. A `local` read returns the node's own state, which may be
	// stale. With `sync`, the node first catches up with the leader.
	//
	// Default: local
	// Example: sync
	Read string `yaml:"read" jsonschema:"enum=local,enum=sync"`
}

// Protocol is the client of one server with the protocol of ZooKeeper. It connects on demand.
var Protocol = spec.NewProtocol("zookeeper", newClient,
	servers.Read{Name: "local", About: "default; reads the node's local state, which may be stale"},
	servers.Read{Name: syncFirst, About: "syncs with the leader before each read"})

// syncFirst is the read mode in which the server catches up with the leader before each read.
const syncFirst = "sync"

// client sends requests to one server. Its session holds no state, so a new session replaces it
// after a connection failure.
type client struct {
	// session carries all requests except those for locks.
	session
	// sync makes every read wait until the server has caught up with the leader.
	sync bool
	// lock is the session of the lock that the client holds or last held.
	lock session
}

func newClient(addr string, o clientOptions) (*client, error) {
	return &client{session: session{addr: addr, timeout: sessionTimeout}, sync: o.Read == syncFirst}, nil
}

func (c *client) Close() {
	c.lock.close()
	c.close()
}

// Leads reports whether the server considers itself the leader, or is the only server. It sends the
// four-letter command srvr, which needs a connection without a session.
func (c *client) Leads(ctx context.Context, _ *servers.Node) (bool, error) {
	defer c.close()
	if err := c.dial(ctx); err != nil {
		return false, err
	}
	if _, err := io.WriteString(c.conn, "srvr"); err != nil {
		return false, err
	}
	response, err := io.ReadAll(c.conn)
	return leaderMode.Match(response), err
}

// leaderMode matches the response of a leader or a single server to srvr.
var leaderMode = regexp.MustCompile(`Mode: (leader|standalone)`)

// A znode is created once and never deleted, and its data starts with one of these prefixes. A
// recreated znode would restart its version at 0, so a version check could confuse it with the old
// znode.
const (
	presentPrefix = "+"
	absent        = "-"
)

// decodeValue decodes the data of a znode.
func decodeValue(data string) (workloads.Value, error) {
	if value, found := strings.CutPrefix(data, presentPrefix); found {
		return workloads.Some(value), nil
	}
	if data == absent {
		return workloads.Value{}, nil
	}
	return workloads.Value{}, fmt.Errorf("znode has unexpected data %q", data)
}

// znodePath returns the znode path of a key. It escapes slashes, which would require parent znodes.
func znodePath(key string) string { return "/k" + url.PathEscape(key) }

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	v, _, err := c.read(ctx, key)
	return v, err
}

// noVersion is the version of a znode that does not exist.
const noVersion = -1

// read returns the value of a key and the version of its znode, which is noVersion if the key was
// never written.
func (c *client) read(ctx context.Context, key string) (v workloads.Value, version int32, err error) {
	if c.sync {
		if _, err := c.call(ctx, opSync, frame(nil).bytes(znodePath(key))); err != nil {
			return v, 0, err
		}
	}
	resp, err := c.call(ctx, opGetData, readRequest(znodePath(key), false /* watch */))
	if err == noNode {
		return v, noVersion, nil
	}
	if err != nil {
		return v, 0, err
	}
	v, err = decodeValue(resp.bytes())
	version = resp.version()
	return v, version, cmp.Or(err, resp.err)
}

// readRequest returns the body of opGetData or opExists. With watch, the server notifies the
// session once of the znode's next change.
func readRequest(path string, watch bool) frame { return frame(nil).bytes(path).bool(watch) }

// version reads the version from a Stat, skipping the creation and modification zxids and times.
func (d *decoder) version() int32 {
	const skipped = 4 * 8 // four int64 fields
	d.take(skipped)
	return d.int32()
}

func (c *client) Put(ctx context.Context, key, value string) error {
	_, err := c.Change(ctx, key, value)
	return err
}

func (c *client) Delete(ctx context.Context, key string) error {
	_, err := c.set(ctx, key, absent, anyVersion)
	if err == noNode {
		return nil
	}
	return err
}

// CompareAndSwap reads the key and then writes it if its version is unchanged.
func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return c.swap(ctx, key, old, presentPrefix+value)
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.swap(ctx, key, workloads.Some(old), absent)
}

// errMismatch is returned if the key did not have the expected value. Reporting "not swapped" would
// be a claim about the current state, but reads are local and may be stale.
var errMismatch = workloads.NoEffect(errors.New("zookeeper: comparison failed on a possibly stale value"))

// swap writes data, which includes its prefix, if the key holds old. The write is conditional on
// the version that was read, so a stale read can make a swap fail, but never succeed.
func (c *client) swap(ctx context.Context, key string, old workloads.Value, data string) (workloads.Swap, error) {
	now, version, err := c.read(ctx, key)
	if err != nil {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	if now != old {
		return workloads.Swap{}, errMismatch
	}
	if version == noVersion {
		_, err = c.create(ctx, key, data, persistent)
	} else {
		_, err = c.set(ctx, key, data, version)
	}
	if err == nodeExists || err == badVersion {
		err = errMismatch
	}
	return workloads.Swap{Swapped: err == nil}, err
}

// anyVersion makes a write unconditional.
const anyVersion = -1

// set writes a znode and returns its new version.
func (s *session) set(ctx context.Context, key, data string, version int32) (int32, error) {
	resp, err := s.call(ctx, opSetData, frame(nil).bytes(znodePath(key)).bytes(data).int32(version))
	if err != nil {
		return 0, err
	}
	version = resp.version()
	return version, resp.err
}

// Znode creation modes.
const (
	persistent = 0
	ephemeral  = 1 // deleted when its session ends
)

// create creates a znode and returns the response, which holds its path and Stat.
func (s *session) create(ctx context.Context, key, data string, kind int32) (*decoder, error) {
	// The access control list has one entry, which grants all five permissions to anyone.
	const aclEntries = 1
	const allPermissions = 0b11111
	body := frame(nil).bytes(znodePath(key)).bytes(data)
	body = body.int32(aclEntries).int32(allPermissions).bytes("world").bytes("anyone")
	body = body.int32(kind)
	return s.call(ctx, opCreate, body)
}

// errConflict is the error of a transaction that the server has not applied because a check failed.
var errConflict = workloads.NoEffect(errors.New("zookeeper: transaction conflict"))

// Transact implements workloads.Transactions. It reads the keys and then sends one multi that
// checks each key's version and applies the writes. A read-only transaction also sends the checks,
// because its reads are local and not atomic.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	var body frame
	seen := make([]workloads.Value, len(keys))
	for i, key := range keys {
		v, version, err := c.readExisting(ctx, key)
		if err != nil {
			return nil, workloads.NoEffect(err)
		}
		seen[i] = v
		body = body.multiHeader(opCheck, false /* done */)
		body = body.bytes(znodePath(key)).int32(version)
	}
	if change != nil {
		for _, w := range change(seen) {
			body = body.multiHeader(opSetData, false /* done */)
			body = body.bytes(znodePath(w.Key)).bytes(presentPrefix + w.Value).int32(anyVersion)
		}
	}
	body = body.multiHeader(opError, true /* done */)

	resp, err := c.call(ctx, opMulti, body)
	if err == badVersion {
		return nil, errConflict
	}
	if err != nil {
		return nil, err
	}
	// If any operation fails, every result has the error type, so the first one suffices.
	if firstType := resp.int32(); firstType == opError {
		return nil, errConflict
	}
	return seen, resp.err
}

// multiHeader appends the header that precedes each operation of a multi: its opcode, a done flag
// and an error code. A header with the flag set ends the list.
func (f frame) multiHeader(opcode int32, done bool) frame {
	const noErrorCode = -1 // only the headers of a response have a code
	return f.int32(opcode).bool(done).int32(noErrorCode)
}

// readExisting is like read but first creates a missing znode, because a multi cannot check for
// absence.
func (c *client) readExisting(ctx context.Context, key string) (workloads.Value, int32, error) {
	for {
		v, version, err := c.read(ctx, key)
		if err != nil || version != noVersion {
			return v, version, err
		}
		_, err = c.create(ctx, key, absent, persistent)
		if err != nil && err != nodeExists {
			return v, 0, err
		}
	}
}

// A lock is an ephemeral znode in a dedicated session, which acts as the lease. Followers report
// session activity to the leader only with their next ping, so a request can succeed without
// extending the session. The session timeout is therefore sessionPerTTL times the lease, and a
// client that was idle for a whole lease gives up the lock.
const sessionPerTTL = 3

// Lock implements workloads.Locks. The fence is the zxid that created the znode.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	c.lock.close()
	c.lock = session{addr: c.addr, timeout: sessionPerTTL * ttl}
	resp, err := c.lock.create(ctx, name, absent, ephemeral)
	if err != nil {
		_ = c.Unlock(ctx, name) // otherwise the session expires eventually
		return 0, err
	}
	resp.bytes() // the path
	fence = resp.int64()
	return fence, resp.err
}

var errSessionLost = errors.New("lock session was lost")

// Renew implements workloads.Locks with a write, which the leader rejects if the session has
// expired.
func (c *client) Renew(ctx context.Context, name string, ttl time.Duration) error {
	if c.lock.conn == nil || time.Since(c.lock.last) > ttl {
		c.lock.close()
		return errSessionLost
	}
	_, err := c.lock.set(ctx, name, absent, anyVersion)
	return err
}

// Unlock implements workloads.Locks. Closing the session deletes the znode.
func (c *client) Unlock(ctx context.Context, _ string) error {
	if c.lock.conn == nil {
		return errSessionLost
	}
	defer c.lock.close()
	_, err := c.lock.exchange(ctx, opCloseSession, nil)
	return err
}

// A ZooKeeper watch fires once and carries no data, so the client rereads the znode and sees only
// the latest change. The revision of a change is the znode's version. Missed versions are reported
// as compacted.

// Change implements workloads.Watches. A write that finds no znode was rejected, so repeating it is
// safe. The loop ends because znodes are never deleted.
func (c *client) Change(ctx context.Context, key, value string) (int64, error) {
	for {
		version, err := c.set(ctx, key, presentPrefix+value, anyVersion)
		if err != noNode {
			return int64(version), err
		}
		_, err = c.create(ctx, key, absent, persistent)
		if err != nil && err != nodeExists {
			return 0, workloads.NoEffect(err)
		}
	}
}

// watchPollInterval is the pause before each check for the notification of a watch that is set.
const watchPollInterval = servers.ShortWait / 10

// activeWatch is a watch that is set and has not fired.
type activeWatch struct {
	key string
	// after is the last version that the watcher has seen.
	after int64
}

// Watch implements workloads.Watches. It does not read the znode while a watch is set, so that a
// lost notification is detected.
func (c *client) Watch(ctx context.Context, key string, after int64, _ int) ([]workloads.Record, error) {
	want := activeWatch{key: key, after: after}
	if c.watch == want {
		time.Sleep(watchPollInterval)
		// A notification precedes the response to any later request.
		if _, err := c.call(ctx, opExists, readRequest("/", false /* watch */)); err != nil {
			return nil, err
		}
		if c.watch == want {
			return nil, nil // the watch has not fired
		}
	}

	// The watch is set before the read, so that no change can fall between the two.
	c.watch = want // a notification or the end of the session clears it
	_, err := c.call(ctx, opExists, readRequest(znodePath(key), true /* watch */))
	if err != nil && err != noNode {
		c.watch = activeWatch{}
		return nil, err
	}
	v, version, err := c.read(ctx, key)
	if err != nil {
		c.watch = activeWatch{}
		return nil, err
	}
	if int64(version) <= after {
		return nil, nil
	}
	c.watch = activeWatch{}
	if int64(version) > after+1 {
		return nil, workloads.ErrCompacted
	}
	return []workloads.Record{{Offset: int64(version), Value: v.Value}}, nil
}
