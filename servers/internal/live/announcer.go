package live

import (
	"context"
	"sync/atomic"
)

// Announcer lets an adapter report the moment at which a call sends the request that it stands for.
type Announcer struct {
	// Announce notifies the faults that wait for the request. receiver is the ID of the node to which
	// it has been sent, or 0 if that is unknown. It must not block.
	Announce func(receiver int)
	// Postponed is set once the adapter has undertaken to call Announce.
	Postponed atomic.Bool
}

// announcerKey is the key of a context's Announcer.
type announcerKey struct{}

// WithAnnouncer returns a context that carries a. If a is nil, its requests are not announced.
func WithAnnouncer(ctx context.Context, a *Announcer) context.Context {
	return context.WithValue(ctx, announcerKey{}, a)
}

// AnnouncerOf returns the Announcer of ctx, or nil.
func AnnouncerOf(ctx context.Context) *Announcer {
	a, _ := ctx.Value(announcerKey{}).(*Announcer)
	return a
}
