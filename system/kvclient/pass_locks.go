package kvclient

import "ordeal/internal/proto/kvrpcpb"

// PassLocks handles the locks that have blocked another client's read at readTS. It resolves the locks
// of transactions that have ended or expired, and makes live transactions commit after readTS. It returns
// the start timestamps of the latter, whose locks the read may ignore.
//
// If a transaction allows neither, as during an async commit, PassLocks waits briefly, and the repeated
// read may meet its locks again.
func (c *Client) PassLocks(locks []*kvrpcpb.LockInfo, readTS uint64) (bypassed []uint64, err error) {
	mustWait := false
	for _, group := range groupLocks(locks) {
		first, rest := group[0], group[1:]
		t := &Txn{o: c.newOp(readOp, "pass lock on", first.GetKey())}
		resolved, bypass, err := t.resolve(first, readTS)
		if err == nil && resolved {
			err = c.resolveAll(rest) // the transaction has ended
		}
		if err != nil {
			return nil, err
		}
		if bypass {
			bypassed = append(bypassed, first.GetLockVersion())
		}
		mustWait = mustWait || (!resolved && !bypass)
	}
	if mustWait {
		c.p.Sleep(lockPollInterval)
	}
	return bypassed, nil
}
