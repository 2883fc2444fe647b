package wait

import (
	"cmp"
	"context"
	"sync"
	"time"

	"ordeal/harness"
)

// WithTimeout calls f with a deadline.
func WithTimeout(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return f(ctx)
}

// Retry calls f at the given interval until it succeeds, fails permanently, or limit has elapsed.
// It returns the last result.
//
// f is called at least once, and limit does not interrupt a call.
func Retry(limit, interval time.Duration, f func() error) error {
	deadline := time.Now().Add(limit)
	for {
		err := f()
		if err == nil || harness.IsPermanent(err) || time.Now().After(deadline) {
			return err
		}
		time.Sleep(interval)
	}
}

// Each calls f for all items at once, and returns the error of the first item that has one.
//
// It waits for all calls, even after an error.
func Each[T any](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { errs[i] = f(item) })
	}
	all.Wait()
	return cmp.Or(errs...)
}

// Background runs f in a goroutine. stop cancels f's context and waits for f to return.
func Background(ctx context.Context, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() { f(ctx) })
	return func() {
		cancel()
		done.Wait()
	}
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
