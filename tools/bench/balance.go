package main

import (
	"errors"
	"fmt"
	"time"
)

const (
	// balanceMax bounds the time to spread the leaders.
	balanceMax = 120 * time.Second
	// balanceStep is the polling interval meanwhile.
	balanceStep = 100 * time.Millisecond
)

// wantedLeader returns the store that should lead a region, so that leaders are spread evenly.
func wantedLeader(region int) uint64 { return uint64(region%stores) + 1 }

// balance calls transfer until every region is led by its wantedLeader. That function starts a
// transfer for each misplaced leader, and returns their number.
//
// Errors from transfer are retried too. balance fails after balanceMax.
func balance(transfer func() (missing int, err error)) error {
	for begin := time.Now(); ; time.Sleep(balanceStep) {
		missing, err := transfer()
		if err == nil && missing == 0 {
			return nil
		}
		if time.Since(begin) > balanceMax {
			return errors.Join(fmt.Errorf("%d regions have the wrong leader after %v", missing, balanceMax), err)
		}
	}
}
