package workloads

import (
	"context"

	"ordeal/checker"
)

// accounts does transactions on a few hot lists, which are the statements of accounts: a transfer appends one entry to those
// of two accounts, a booking to one, and an audit reads several. A checker of lists sees all that can go wrong with them.
func accounts(c *Ctx) {
	a := &accountClient{c.newObjectSet("/b")}
	c.loop(a.step)
}

const (
	// accountsMax is how many accounts a transaction reads at most. It appends to the first ones.
	accountsMax = 4
	// accountAuditPct is how many percent of the transactions only read.
	accountAuditPct = 40
	// accountRetiredPct is how many read a retired account alone.
	accountRetiredPct = 3
)

type accountClient struct{ hotSet }

func (a *accountClient) step() {
	slots := len(a.slots)
	first, n := a.Rand.IntN(slots), 1+a.Rand.IntN(min(accountsMax, slots))
	d := a.roll()
	if d.in(accountRetiredPct) && len(a.Keys.retired) > 0 {
		a.getRetired()
		return
	}
	var keys []string
	for i := range n {
		key, _ := a.use((first + i*slots/n) % slots)
		keys = append(keys, key)
	}
	appends := 1 + a.Rand.IntN(min(2, len(keys)))
	if a.reads() || d.in(accountAuditPct) {
		appends = 0
	}
	a.transact(keys, appends)
}

// transact reads lists and appends an element to the first ones, in one transaction.
func (c *Ctx) transact(keys []string, appends int) {
	element, number := c.newValue(0, 0), c.Rec.Len()+1
	ops := c.beginAll(keys, func(int) checker.Op { return checker.Op{Kind: checker.Get, Txn: number} })
	ops = append(ops, c.beginAll(keys[:appends], func(int) checker.Op {
		return checker.Op{Kind: checker.Append, Value: element, Txn: number}
	})...)
	var change func([]Value) []checker.KV
	if appends > 0 {
		change = func(old []Value) (writes []checker.KV) {
			for i, key := range keys[:appends] {
				writes = append(writes, checker.KV{Key: key, Value: appended(old[i].Value, element)})
			}
			return writes
		}
	}
	seen, err := request(c, change != nil, func(ctx context.Context, kv Transactions) ([]Value, error) {
		return kv.Transact(ctx, keys, change)
	})
	if err == nil && len(seen) != len(keys) {
		c.Fail(completeResponses, "a transaction of %d keys was answered with %d values", len(keys), len(seen))
		return
	}
	for i, op := range ops[:len(keys)] {
		if err == nil {
			c.sawContents(op, seen[i])
		}
	}
	c.endAll(ops, err)
}
