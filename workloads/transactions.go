package workloads

import (
	"context"

	"ordeal/checker"
)

// accounts runs transactions on a few hot lists that represent account statements. A transfer
// appends an entry to two accounts, a booking appends to one, and an audit reads several. The
// list-append checker can detect every isolation anomaly in them.
func accounts(c *Ctx) {
	a := &accountClient{c.newObjectSet("/b")}
	c.loop(a.step)
}

const (
	// accountsMax is the maximum number of accounts that a transaction reads. The transaction
	// appends to the first few accounts that it reads.
	accountsMax = 4
	// accountAuditPct is the percentage of transactions that are read-only.
	accountAuditPct = 40
	// accountRetiredPct is the percentage that read a single retired account.
	accountRetiredPct = 3
)

type accountClient struct{ hotSet }

func (a *accountClient) step() {
	slots := len(a.slots)
	first := a.Rand.IntN(slots)
	n := 1 + a.Rand.IntN(min(accountsMax, slots))
	d := a.roll()
	if d.selects(accountRetiredPct) && len(a.Keys.retired) > 0 {
		a.getRetired()
		return
	}
	var keys []string
	// The slots are evenly spaced, so that no account occurs twice.
	for i := range n {
		key, _ := a.use((first + i*slots/n) % slots)
		keys = append(keys, key)
	}
	appends := 1 + a.Rand.IntN(min(2, len(keys)))
	if a.isReadOnly() || d.selects(accountAuditPct) {
		appends = 0
	}
	a.transact(keys, appends)
}

// transact runs one transaction that reads the lists in keys and appends an element to each list in
// keys[:appends].
func (c *Ctx) transact(keys []string, appends int) {
	element := c.newValue(0, 0)
	number := c.Rec.Len() + 1 // ties the transaction's operations together
	ops := c.beginAll(keys, checker.Op{Kind: checker.Get, Txn: number})
	ops = append(ops, c.beginAll(keys[:appends], checker.Op{Kind: checker.Append, Value: element, Txn: number})...)
	var change func([]Value) []checker.KV
	if appends > 0 {
		change = func(old []Value) (writes []checker.KV) {
			for i, key := range keys[:appends] {
				writes = append(writes, checker.KV{Key: key, Value: appendElement(old[i].Value, element)})
			}
			return writes
		}
	}
	seen, err := request(c, change != nil, func(ctx context.Context, kv Transactions) ([]Value, error) {
		return kv.Transact(ctx, keys, change)
	})
	if err == nil && len(seen) != len(keys) {
		c.Fail(completeResponses, "a transaction on %d keys returned %d values", len(keys), len(seen))
		return
	}
	for i := 0; err == nil && i < len(keys); i++ {
		c.recordRead(ops[i], seen[i])
	}
	c.endAll(ops, err)
}
