package workloads_test

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ordeal/workloads"
)

// mapKV is a minimal client of an in-memory store.
type mapKV map[string]workloads.Value

func (m mapKV) Get(_ context.Context, key string) (workloads.Value, error) { return m[key], nil }

func (m mapKV) Put(_ context.Context, key, value string) error {
	m[key] = workloads.Some(value)
	return nil
}

func (m mapKV) Delete(_ context.Context, key string) error {
	delete(m, key)
	return nil
}

func (m mapKV) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	if current := m[key]; current != old {
		return workloads.Swap{Seen: &current}, nil
	}
	return workloads.Swap{Swapped: true}, m.Put(ctx, key, value)
}

// The interfaces that a client implements determine the workloads that it can run.
func Example() {
	supported := workloads.Supported(mapKV{})
	for _, name := range []string{"register", "counter", "scan"} {
		fmt.Println(name, slices.Contains(supported, name))
	}
	// Output:
	// register true
	// counter true
	// scan false
}

// A client marks the errors of writes that definitely had no effect. All other errors leave the
// write indeterminate.
func ExampleNoEffect() {
	refused := workloads.NoEffect(errors.New("connection refused"))
	fmt.Println(refused, errors.Is(refused, workloads.ErrNoEffect))
	// Output: connection refused true
}
