package main

import (
	"testing"

	"ordeal/internal/load"
)

// plainConn is a conn that is not a transactor.
type plainConn struct{ conn }

func TestTransactionsNeedTransactor(t *testing.T) {
	m := &mix{sc: scenario{Kind: kindServed, Regions: 3, Clients: 1, TxnKeys: 3}}
	if err := m.client(&load.Client{}, plainConn{}); err == nil {
		t.Fatal("a scenario with transactions ran on a connection without them")
	}
}
