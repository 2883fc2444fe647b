package objects

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strconv"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// A bank is a set of accounts. A transfer changes several balances by amounts that sum to 0, and a
// read returns all balances at once:
//
//	transfer {a -5, b 5}
//	get → {a 95, b 105}
//
// A read with another total has observed only a part of a transfer, or a transfer that was applied
// only in part. The initial balances are not recorded, so the first read defines the total.

// balanceMax bounds amounts, so that sums do not overflow.
const balanceMax = 1 << 50

// validateTransfer returns an error if o is a malformed transfer. Each amount must be an integer
// within balanceMax, and the amounts must sum to 0.
func validateTransfer(o *checker.Op) error {
	sum := int64(0)
	for _, kv := range o.Pairs {
		n, ok := parseAmount(kv.Value)
		if !ok {
			return fmt.Errorf(
				"operation %d: invalid amount for account %q: %q (want an integer of magnitude at most %d)",
				o.ID, kv.Key, kv.Value, int64(balanceMax))
		}
		sum += n
	}
	if sum != 0 {
		return fmt.Errorf("operation %d: transfer amounts sum to %d, want 0", o.ID, sum)
	}
	return nil
}

// checkBank checks that every read has the same total, which takes linear time, and then searches
// for a linearization.
//
// A negative balance is not a violation, and only yields a note.
func checkBank(k *keyHistory) *violation {
	var overdrawn *checker.Op
	reads := xslices.Filter(k.ops, isGet)
	total := int64(0)
	for i, o := range reads {
		sum := int64(0)
		for _, kv := range o.Pairs {
			n, ok := parseAmount(kv.Value)
			if !ok {
				return checker.NewViolation(o, nil, ": account %s held %q, which is not a valid amount",
					checker.KeyName(kv.Key), kv.Value)
			}
			sum += n
			if n < 0 {
				overdrawn = cmp.Or(overdrawn, o)
			}
		}
		if i > 0 && sum != total {
			return checker.NewViolation(o, reads[:1],
				": the total was %d, but %s had observed %d; transfers must preserve the total",
				sum, reads[0].ClientName(), total)
		}
		total = sum
	}

	v := bankModel(k.ops).search(k, k.ops)
	// If the search gave up, its reason also notes that the simpler check has passed.
	if k.Verdict != checker.OK {
		k.Reasons[0] = fmt.Sprintf("every read observed the correct total %d, but there are %s", total, k.Reasons[0])
	} else if v == nil && overdrawn != nil {
		k.Lower(checker.OK, "%s: an account had a negative balance, which the model allows", overdrawn)
	}
	return v
}

// parseAmount parses a balance or an amount, and reports whether it is valid.
func parseAmount(text string) (int64, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && n <= balanceMax && n >= -balanceMax
}

// balanceSize is the size of one balance in the state of bankModel, in bytes.
const balanceSize = 8

// bankModel returns a model whose state has a balance for each account in ops. The initial balances
// are unknown, so the state is empty until the first read.
func bankModel(ops []*checker.Op) Model[string] {
	// accounts maps each account to the offset of its balance in the state.
	accounts := map[string]int{}
	firstRead := checker.Never
	for _, o := range ops {
		if o.Kind == checker.Get {
			firstRead = min(firstRead, o.Return)
		}
		for _, kv := range o.Pairs {
			if _, known := accounts[kv.Key]; !known {
				accounts[kv.Key] = balanceSize * len(accounts)
			}
		}
	}

	// Any read that may take effect first can reveal the balances.
	learns := func(get *checker.Op) bool { return get.Invoke <= firstRead }
	return Model[string]{
		clientIndependent: true,
		revealsState:      learns,
		Step: func(now string, o *checker.Op) (string, bool) {
			// A transfer before the first read is already part of the balances that the read
			// reveals.
			if now == "" && o.Kind == checker.Transfer {
				return now, true
			}
			// A transfer adds its amounts to the current balances. A read adds the balances that it
			// observed to zeros, which yields the state that it requires.
			next := make([]byte, balanceSize*len(accounts))
			if o.Kind == checker.Transfer {
				copy(next, now)
			}
			for _, kv := range o.Pairs {
				balance := next[accounts[kv.Key]:]
				sum := binary.BigEndian.Uint64(balance) + uint64(parseValidatedInt(kv.Value))
				binary.BigEndian.PutUint64(balance, sum)
			}
			return string(next), o.Kind == checker.Transfer || now == "" || now == string(next)
		},
	}
}
