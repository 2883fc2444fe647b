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

// parseBalances parses {account n, account n}. The map must not be empty. The amounts are not
// validated here.
func (cv *converter) parseBalances(v *value) ([]checker.KV, error) {
	if v.kind != kindMap || len(v.items) == 0 {
		return nil, fmt.Errorf("invalid result %.60s: want the balances of all accounts, {account n, account n}", v)
	}
	var all []checker.KV
	for i := 0; i+1 < len(v.items); i += 2 {
		all = append(all, checker.KV{Key: cv.f.names.text(&v.items[i]), Value: cv.f.names.text(&v.items[i+1])})
	}
	return all, nil
}
