package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// errNotFinished is wrapped by the error of a step that has missed its deadline.
var errNotFinished = errors.New("not finished")

// poll calls check until it returns nil. After the timeout, it returns an error that wraps
// errNotFinished and includes the last error of check.
func poll(ctx context.Context, timeout time.Duration, step string, check func() error) error {
	begin := time.Now()
	reported := begin
	for {
		err := check()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil:
			return nil
		case time.Since(begin) > timeout:
			return fmt.Errorf("%s: %w after %v: %v", step, errNotFinished, timeout.Round(time.Second), err)
		case time.Since(reported) > progressInterval:
			reported = time.Now()
			progress("%s: %v", step, err)
		}
		time.Sleep(pollInterval)
	}
}

// sleep waits for d, or returns the cause if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
