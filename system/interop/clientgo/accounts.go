package main

import (
	"context"
	"fmt"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv"
)

// The workload appends to a few hot accounts. A lock on such a key is resolved by the next reader
// within milliseconds, so garbage collection would never find one. Each account is therefore stored
// twice, like a row and its index: as a whole under its own key, and as one entry for each append.
// Entries are rarely read before the end of the run. Either form can serve any read, so Ordeal's
// checker covers both.

// entryKey returns the key of the text that a transaction appends to an account at a byte offset.
func entryKey(account string, offset int, startTS uint64) []byte {
	return fmt.Appendf(entryPrefix(account), "%08d/%d", offset, startTS)
}

// entryPrefix returns the prefix of the keys of an account's entries.
func entryPrefix(account string) []byte { return []byte(account + "#entry/") }

// unusedKeys returns a key on each side of an account's entries. A transaction may lock these keys,
// but never writes them.
func unusedKeys(account string, startTS uint64) [][]byte {
	return [][]byte{
		fmt.Appendf(nil, "%s#draft/%d", account, startTS),
		fmt.Appendf(nil, "%s#note/%d", account, startTS),
	}
}

// reader returns the value of an account in a snapshot, or "" if the account is absent. client-go
// does not store empty values.
type reader func(ctx context.Context, s *txnkv.KVSnapshot, account string) (string, error)

// readKey is a reader that gets the account's own key.
func readKey(ctx context.Context, s *txnkv.KVSnapshot, account string) (string, error) {
	entry, err := s.Get(ctx, []byte(account))
	if tikverr.IsErrNotFound(err) {
		return "", nil
	}
	return string(entry.Value), err
}

// scanKey is a reader that scans the account's own key.
func scanKey(ctx context.Context, s *txnkv.KVSnapshot, account string) (string, error) {
	return scan(ctx, s, []byte(account), kv.NextKey([]byte(account)))
}

// scanEntries is a reader that scans the account's entries.
func scanEntries(ctx context.Context, s *txnkv.KVSnapshot, account string) (string, error) {
	prefix := entryPrefix(account)
	return scan(ctx, s, prefix, kv.PrefixNextKey(prefix))
}

// scan is like concatenate, but returns when ctx ends. The library's iterators take no context, so
// the scan then continues until it has exhausted its retries, and s must not be used again.
func scan(ctx context.Context, s *txnkv.KVSnapshot, start, end []byte) (string, error) {
	return await(ctx, func() (string, error) { return concatenate(s, start, end) })
}

// concatenate joins the values in [start, end) in the order of their keys. It scans in a random
// direction.
func concatenate(s *txnkv.KVSnapshot, start, end []byte) (text string, err error) {
	if oneIn(2) {
		it, err := s.IterReverse(end, start)
		for ; err == nil && it.Valid(); err = it.Next() {
			text = string(it.Value()) + text
		}
		return text, err
	}
	it, err := s.Iter(start, end)
	for ; err == nil && it.Valid(); err = it.Next() {
		text += string(it.Value())
	}
	return text, err
}

// get reads one account. The workload calls it for retired accounts, and at the end of the run.
func get(ctx context.Context, c conn, account string) (value string, found bool, err error) {
	now, err := c.GetTimestamp(ctx)
	if err != nil {
		return "", false, rejected(err)
	}
	read := pick[reader](readKey, scanEntries, scanEntries, scanEntries)
	value, err = read(ctx, c.GetSnapshot(now), account)
	if err != nil {
		return "", false, rejected(err)
	}
	return value, value != "", nil
}
