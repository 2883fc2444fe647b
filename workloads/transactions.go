package workloads

import (
	"context"
	"slices"

	"ordeal/checker"
)

// accounts runs transactions on a few hot lists that represent account statements. A transfer
// appends an entry to two accounts, a booking appends to one, and an audit reads several. The
// history must satisfy the isolation level that the system declares, or the level of -consistency.
//
// In the built-in store, transactions are optimistic or pessimistic, and a client may crash between
// any two calls of a commit.
func accounts(c *Ctx) {
	a := &accountClient{hotSet: c.newObjectSet("/b")}
	a.oneTag = true // a transaction may use any of the accounts
	c.spotCalls = spotCalls{
		dir:      a.dir,
		requests: transactionRequests,
		write:    func(key string) { a.transactAround(key, 1+c.Rand.IntN(accountAppendsMax)) },
		read:     func(key string) { a.transactAround(key, 0 /* appends */) },
	}
	c.loop(a.step)
}

// transactAround runs a transaction on an account and perhaps some of its neighbors, which may lie in
// other regions. It appends to at most the given number of them.
func (a *accountClient) transactAround(key string, appends int) {
	keys := []string{key}
	for range a.Rand.IntN(accountsMax) {
		neighbor := a.Keys.neighborOf(key, a.Rand.IntN(2*accountsMax)-accountsMax)
		if !slices.Contains(keys, neighbor) {
			keys = append(keys, neighbor)
		}
	}
	a.transact(keys, min(appends, len(keys)), a.unpaddedValue())
}

const (
	// transactionRequests is the typical number of consecutive requests of a transaction: for timestamps,
	// reads, locks and the commit.
	transactionRequests = 6
	// accountsMax is the maximum number of accounts that a transaction reads. The transaction
	// appends to the first few accounts that it reads.
	accountsMax = 4
	// accountAppendsMax is the maximum number of accounts that a transaction appends to.
	accountAppendsMax = 2
	// accountAuditPct is the percentage of transactions that are read-only.
	accountAuditPct = 40
	// accountRetiredPct is the percentage that read a single retired account.
	accountRetiredPct = 3
)

// accountClient is a client of the txn workload. Each hot slot holds one account.
type accountClient struct{ hotSet }

// step runs one transaction, or reads a retired account.
func (a *accountClient) step() {
	slots := len(a.slots)
	first := a.Rand.IntN(slots)
	n := 1 + a.Rand.IntN(min(accountsMax, slots))
	roll := a.roll()
	if roll.selects(accountRetiredPct) && len(a.Keys.retired) > 0 {
		a.getRetired()
		return
	}

	var keys []string
	// The slots are evenly spaced, so that no account occurs twice.
	for i := range n {
		key, _ := a.use((first + i*slots/n) % slots)
		keys = append(keys, key)
	}
	appends := 1 + a.Rand.IntN(min(accountAppendsMax, len(keys)))
	if a.isReadOnly() || roll.selects(accountAuditPct) {
		appends = 0
	}
	a.transact(keys, appends, a.unpaddedValue())
}

// transact runs one transaction that reads the lists in keys and appends an element to each list in
// keys[:appends].
func (c *Ctx) transact(keys []string, appends int, element string) {
	defer c.endCall(c.beginCall(Call{Kind: callTransact, Keys: keys, Count: appends, Value: element}))
	number := c.Rec.Len() + 1 // ties the transaction's operations together
	readOps := c.beginAll(keys, checker.Op{Kind: checker.Get, Txn: number})
	appendOps := c.beginAll(keys[:appends], checker.Op{Kind: checker.Append, Value: element, Txn: number})

	mode := reading
	var change func([]Value) []checker.KV
	if appends > 0 {
		mode = writing
		change = func(old []Value) (writes []checker.KV) {
			for i, key := range keys[:appends] {
				writes = append(writes, checker.KV{Key: key, Value: appendElement(old[i].Value, element)})
			}
			return writes
		}
	}
	seen, err := request(c, mode, func(ctx context.Context, kv Transactions) ([]Value, error) {
		return kv.Transact(ctx, keys, change)
	})
	if err != nil {
		c.endAll(slices.Concat(readOps, appendOps), err)
		return
	}
	if len(seen) != len(keys) {
		c.Fail(completeResponses, "a transaction on %d keys returned %d values", len(keys), len(seen))
		return
	}
	for i, op := range readOps {
		c.recordRead(op, seen[i])
	}
	c.endAll(slices.Concat(readOps, appendOps), nil)
}
