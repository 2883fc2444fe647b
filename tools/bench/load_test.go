package main

import "testing"

// plainConn is a conn that is not a transactor.
type plainConn struct{ conn }

func TestTransactionsNeedTransactor(t *testing.T) {
	l := &load{sc: scenario{Kind: kindServed, Regions: 3, Clients: 1, TxnKeys: 3}}
	if err := l.client(0, plainConn{}); err == nil {
		t.Fatal("a scenario with transactions ran on a connection without them")
	}
}
