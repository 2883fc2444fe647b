package generate

import (
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

// unreliableStream separates the random numbers of WithUnreliableNetwork from others of the same seed.
const unreliableStream = 0x6e6574

// usualNetwork is a data center network with occasional losses.
var usualNetwork = catalog.UnreliableNet{
	Loss:      catalog.OnePercent / 10,
	Duplicate: catalog.OnePercent / 10,
	Reorder:   catalog.OnePercent,
	Late:      time.Millisecond,
}

const (
	// One in poorNetworkOdds runs has a network with the following bounds instead.
	poorNetworkOdds  = 3
	poorDuplicateMax = 5 * catalog.OnePercent
	poorReorderMax   = 20 * catalog.OnePercent
	// poorLateMax lets a duplicate arrive after an election or a snapshot. A run halves it up to
	// poorLateHalvingsMax times.
	poorLateMax         = 4 * time.Second
	poorLateHalvingsMax = 8
	// One in lossyStartOdds runs loses up to StartLossMax of the messages at the start.
	lossyStartOdds = 4
)

// WithUnreliableNetwork returns a generated plan with an unreliable network for its whole chaos phase, and
// perhaps for the start of the system. It returns p itself unless net/link is selected and the target
// has [target.Simulator]. The choices depend only on the seed, so the other faults are the same without them.
func WithUnreliableNetwork(
	p nemesis.Plan, seed uint64, selection nemesis.Selection, duration time.Duration, opts fault.Options,
) nemesis.Plan {
	if !selection.Permits(usualNetwork) || !opts.Supports(catalog.NeedInterception) || duration <= 0 {
		return p
	}
	rng := rand.New(rand.NewPCG(seed, unreliableStream))
	network := usualNetwork
	if xrand.OneIn(rng, poorNetworkOdds) {
		network = catalog.UnreliableNet{
			Loss:      xrand.Between(rng, 0, catalog.MildLossMax),
			Duplicate: xrand.Between(rng, 0, poorDuplicateMax),
			Reorder:   xrand.Between(rng, 0, poorReorderMax),
			Late:      poorLateMax >> xrand.Between(rng, 0, poorLateHalvingsMax),
		}
	}
	p.Schedule = append(nemesis.Schedule{{For: duration, Fault: network}}, p.Schedule...)

	if opts.LossyStart && xrand.OneIn(rng, lossyStartOdds) {
		network.Loss = max(network.Loss, xrand.Between(rng, 0, catalog.StartLossMax))
	}
	if opts.LossyStart {
		p.Start = nemesis.Schedule{{For: catalog.StartLossTime, Fault: network}}
	}
	return p
}
