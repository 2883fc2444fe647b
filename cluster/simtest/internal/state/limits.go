package state

import "time"

// Time limits for a healed cluster, in virtual time.
const (
	// RecoverTimePerRegion is added to harness.RecoveryTimeout for each region, since regions are
	// probed one after another.
	RecoverTimePerRegion = 2 * time.Millisecond
	// SettleTimeout bounds the time until every region is fully replicated and its replicas agree.
	SettleTimeout = 120 * time.Second
	// ResponseTimeout bounds the time until stores have responded to or dropped all client
	// requests.
	ResponseTimeout = 10 * time.Second
	// DrainTimeout bounds the time until clients have finished their last operations.
	DrainTimeout = 30 * time.Second
	// ProgressStep is how often a run reports its progress, in virtual time.
	ProgressStep = 100 * time.Millisecond
)

// IdlePollInterval is the interval at which the checks of a healed cluster poll it.
const IdlePollInterval = 500 * time.Millisecond

// ProbePause is the delay before an operation is retried.
const ProbePause = 50 * time.Millisecond
