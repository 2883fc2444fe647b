package spec

import (
	"context"
	"math/rand/v2"

	"ordeal/harness/process"
)

// forward adds an implementation of the optional interface I, provided that the client has one. The
// client is only inspected; part makes the calls.
func forward[I any](a *Adapter, c process.Client, part I) {
	if _, ok := c.(I); ok {
		a.parts = append(a.parts, part)
	}
}

// Each of these types implements an optional interface of package process by calling the client.
type (
	setup       struct{ a *Adapter }
	transfer    struct{ a *Adapter }
	leader      struct{ a *Adapter }
	views       struct{ a *Adapter }
	generated   struct{ a *Adapter }
	maintenance struct {
		a *Adapter
		// example is a closed client, which only lists the commands.
		example process.Client
	}
)

// Setup implements process.Setup with a new client of n.
func (p setup) Setup(ctx context.Context, n *process.Node) error {
	return process.WithClient(ctx, p.a, n, func(c process.Setup) error { return c.Setup(ctx, n) })
}

// Transfer implements process.Transfer with a new client of the current leader, from.
func (p transfer) Transfer(ctx context.Context, from, to *process.Node) error {
	return process.WithClient(ctx, p.a, from, func(c process.Transfer) error { return c.Transfer(ctx, from, to) })
}

// Leads implements process.LeaderReporter with a client of n.
func (p leader) Leads(ctx context.Context, n *process.Node) (leads bool, err error) {
	err = process.PollClient(ctx, p.a, n, func(c process.LeaderReporter) (err error) {
		leads, err = c.Leads(ctx, n)
		return err
	})
	return leads, err
}

// Views implements process.Views with a new client of n.
func (p views) Views(ctx context.Context, n *process.Node) (all []process.View, err error) {
	err = process.WithClient(ctx, p.a, n, func(c process.Views) (err error) {
		all, err = c.Views(ctx, n)
		return err
	})
	return all, err
}

// NewGenerator implements process.Generated with a new client of the first store.
func (p generated) NewGenerator(stores []*process.Node, r *rand.Rand) (g process.Generator) {
	err := process.WithClient(context.Background(), p.a, stores[0], func(c process.Generated) error {
		g = c.NewGenerator(stores, r)
		return nil
	})
	if err != nil {
		stores[0].Abort(err) // Dial performs no I/O, so the file is at fault
	}
	return g
}

// AdminCommands implements process.Maintenance. It contacts no node.
func (p maintenance) AdminCommands() []string { return p.example.(process.Maintenance).AdminCommands() }

// Do implements process.Maintenance with a new client of n.
func (p maintenance) Do(ctx context.Context, n *process.Node, command string) error {
	return process.WithClient(ctx, p.a, n, func(c process.Maintenance) error { return c.Do(ctx, n, command) })
}
