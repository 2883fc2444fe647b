package formats

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// This file parses the arguments and results of collections and banks.

// parseElements parses the result of a read of a list or a set, or of a drain.
func (cv *converter) parseElements(v *value) (_ []string, err error) {
	if v.kind != kindList {
		err = fmt.Errorf("invalid result %.60s: want a list of elements", v)
	}
	return xslices.Map(v.items, func(item value) string { return cv.f.names.text(&item) }), err
}

// parseInteger parses an integer. A nil value means 1, the default increment. The result is in
// canonical decimal form, so that equal numbers compare equal as strings.
func parseInteger(v *value) (string, error) {
	if v.kind == kindNil {
		return "1", nil
	}
	if n, ok := v.number(); ok {
		return fmt.Sprint(n), nil
	}
	return "", fmt.Errorf("invalid value %.60s: want an integer", v)
}

// subtractsPositive reports whether some decrement with the given name has a positive amount. Its
// negative amounts are then subtracted too.
func (cv *converter) subtractsPositive(name string) bool {
	return slices.ContainsFunc(cv.f.calls, func(c *call) bool {
		if c.f != name {
			return false
		}
		amount, err := parseInteger(c.in)
		return err == nil && amount != "0" && !strings.HasPrefix(amount, "-")
	})
}

// parseAmount returns the number that an increment or a decrement adds to a counter.
func (cv *converter) parseAmount(c *call, v *value) (string, error) {
	amount, err := parseInteger(v)
	switch {
	case err != nil:
		return "", err
	case amount == "0" || !slices.Contains(decrementOps, c.f):
		return amount, nil
	case strings.HasPrefix(amount, "-") && cv.subtractsPositive(c.f):
		return amount[1:], nil
	case strings.HasPrefix(amount, "-"):
		return "", notUnderstood("the amount %s is negative already\nif it is to be added: %s",
			amount, cv.f.command("-ops="+c.f+"=increment"))
	}
	return "-" + amount, nil
}

// parseTransfer parses {:from account, :to account, :amount n}, or {:changes {account n, ...}} as
// WriteEDN writes it. It returns the change to the balance of each account.
func (cv *converter) parseTransfer(v *value) ([]checker.KV, error) {
	if changes := v.at("changes"); changes.kind != kindNil {
		return cv.parseBalances(changes)
	}
	n, ok := v.at("amount").number()
	if !ok || v.at("from").kind == kindNil || v.at("to").kind == kindNil {
		return nil, fmt.Errorf(
			"invalid value %.60s: want {:from account, :to account, :amount n} with an integer amount", v)
	}
	return []checker.KV{
		{Key: cv.f.names.text(v.at("from")), Value: fmt.Sprint(-n)},
		{Key: cv.f.names.text(v.at("to")), Value: fmt.Sprint(n)},
	}, nil
}

// parseBalances parses {account n, account n}, [[account n] [account n]] or [n n]. There must be at
// least one account. The amounts are not validated here.
func (cv *converter) parseBalances(v *value) ([]checker.KV, error) {
	if v.kind == kindList {
		var err error
		if v, err = cv.nameAccounts(v); err != nil {
			return nil, err
		}
	}
	if v.kind != kindMap || len(v.items) == 0 {
		return nil, fmt.Errorf("invalid result %.60s: want the balances of all accounts, {account n, account n}", v)
	}
	var all []checker.KV
	for i := 0; i+1 < len(v.items); i += 2 {
		all = append(all, checker.KV{Key: cv.f.names.text(&v.items[i]), Value: cv.f.names.text(&v.items[i+1])})
	}
	return all, nil
}

// nameAccounts converts a list of balances to a map.
func (cv *converter) nameAccounts(list *value) (*value, error) {
	named := mapOf()
	for i := range list.items {
		item := &list.items[i]
		if item.isPair() {
			named.items = append(named.items, item.items...)
			continue
		}
		if cv.accounts == nil {
			cv.accounts = cv.f.numberedAccounts()
		}
		if len(item.items) > 0 || i >= len(cv.accounts) {
			return nil, fmt.Errorf("invalid result %.60s: want {account n, account n}, "+
				"or a list of the balances of accounts that are numbered from 0 or 1", list)
		}
		named.items = append(named.items, value{kind: kindAtom, text: cv.accounts[i]}, *item)
	}
	return named, nil
}

// numberedAccounts returns the account at each position of a list of balances. The numbers start at
// 0, as in Jepsen, unless only a start at 1 fits the successful transfers. The result is nil if neither does.
func (f *File) numberedAccounts() (accounts []string) {
	var count, highest int64
	lowest := int64(1)
	for _, c := range f.calls {
		if c.kind == checker.Get && c.out.kind == kindList {
			count = max(count, int64(len(c.out.items)))
		}
		if c.kind != checker.Transfer || c.outcome != checker.Ok {
			continue
		}
		for _, name := range []string{"from", "to"} {
			n, isNumber := c.in.at(name).number()
			if !isNumber {
				return nil
			}
			lowest, highest = min(lowest, n), max(highest, n)
		}
	}
	first := max(0, highest+1-count)
	for i := int64(0); first <= lowest && i < count; i++ {
		accounts = append(accounts, fmt.Sprint(first+i))
	}
	return accounts
}
