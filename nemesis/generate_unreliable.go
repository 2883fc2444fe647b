package nemesis

import (
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
)

// unreliableStream separates the random numbers of WithUnreliableNetwork from others of the same seed.
const unreliableStream = 0x6e6574

// usualNetwork is a data center network with occasional losses.
var usualNetwork = unreliableNet{
	Loss:      onePercent / 10,
	Duplicate: onePercent / 10,
	Reorder:   onePercent,
	Late:      time.Millisecond,
}

const (
	// One in poorNetworkOdds runs has a network with the following bounds instead.
	poorNetworkOdds  = 3
	poorDuplicateMax = 5 * onePercent
	poorReorderMax   = 20 * onePercent
	// poorLateMax lets a duplicate arrive after an election or a snapshot. A run halves it up to
	// poorLateHalvingsMax times.
	poorLateMax         = 4 * time.Second
	poorLateHalvingsMax = 8
	// One in lossyStartOdds runs loses up to startLossMax of the messages at the start.
	lossyStartOdds = 4
)

// WithUnreliableNetwork returns a generated plan with an unreliable network for its whole chaos phase, and
// perhaps for the start of the system. It returns p itself unless net/link is selected and the target
// has [Interception]. The choices depend only on the seed, so the other faults are the same without them.
func (p Plan) WithUnreliableNetwork(seed uint64, selection Selection, duration time.Duration, opts Options) Plan {
	if !selection.Permits(usualNetwork) || !opts.supports(needInterception) || duration <= 0 {
		return p
	}
	rng := rand.New(rand.NewPCG(seed, unreliableStream))
	network := usualNetwork
	if xrand.OneIn(rng, poorNetworkOdds) {
		network = unreliableNet{
			Loss:      xrand.Between(rng, 0, mildLossMax),
			Duplicate: xrand.Between(rng, 0, poorDuplicateMax),
			Reorder:   xrand.Between(rng, 0, poorReorderMax),
			Late:      poorLateMax >> xrand.Between(rng, 0, poorLateHalvingsMax),
		}
	}
	p.Schedule = append(Schedule{{For: duration, Fault: network}}, p.Schedule...)

	if opts.LossyStart && xrand.OneIn(rng, lossyStartOdds) {
		network.Loss = max(network.Loss, xrand.Between(rng, 0, startLossMax))
	}
	if opts.LossyStart {
		p.Start = Schedule{{For: startLossTime, Fault: network}}
	}
	return p
}
