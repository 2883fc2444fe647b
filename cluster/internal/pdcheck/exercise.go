package pdcheck

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/checker"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

const (
	// rounds is the length of an exercise. In each round, the mock cluster changes, sends its
	// heartbeats, and executes PD's commands.
	rounds = 120
	// roundTime is the time between two rounds on PD's clock.
	roundTime = 200 * time.Millisecond
	// One in restartOdds rounds restarts PD.
	restartOdds = 40
	// memberNode is the node of the only real PD member.
	memberNode = 100
	// mockNode is the sender of all requests.
	mockNode = 1
)

// Exercise runs a PD with a random configuration against mock stores, and calls report for each
// wrong decision. The result depends only on rng. It returns an error if PD cannot run.
func Exercise(rng *rand.Rand, report func(*checker.Violation)) (err error) {
	link := &storeLink{report: report}
	st := &stepper{cfg: randomConfig(rng), rng: rng, disk: simdisk.New(), afterStep: link.receive, report: report}
	defer func() { err = errors.Join(err, st.disk.Close()) }()
	Watch(st.cfg.Events, report)
	mock := newMockCluster(rng, st.cfg.Replicas)
	for round := range rounds {
		if err := st.nextRound(); err != nil {
			return fmt.Errorf("start PD: %w", err)
		}
		if st.member.Term() == 0 {
			return errors.New("start PD: the only member was not elected")
		}
		st.deliver(link.beginRound(round, mock.nextRound()))
		for _, cmd := range link.commands {
			mock.execute(cmd)
		}
	}
	return nil
}

// randomConfig returns a configuration whose timeouts last a few rounds, and whose limits are
// within reach of a few regions.
func randomConfig(rng *rand.Rand) pd.Config {
	cfg := pd.DefaultConfig()
	cfg.Events = &pd.Events{}
	cfg.Tick = roundTime
	cfg.ScheduleEvery = 2 * roundTime
	cfg.Replicas = xrand.Pick(rng, 1, 2, 3, 3, 3, 3, 4, 5)
	cfg.StoreDisconnectAfter = 2 * roundTime
	cfg.StoreDownAfter = xrand.Pick[time.Duration](rng, 3, 8) * roundTime
	cfg.OperatorTimeout = xrand.Pick[time.Duration](rng, 6, 30, 30) * roundTime
	cfg.Limits = schedule.Limits{
		OperatorsMax:               xrand.Pick(rng, 3, 16, 16),
		OperatorsPerStoreMax:       xrand.Pick(rng, 1, 2, 8, 8, 8),
		LeaderTransfersMax:         xrand.Pick(rng, 1, 4),
		LeaderTransfersPerStoreMax: xrand.Pick(rng, 1, 4),
	}
	cfg.Rules = schedule.Rules{
		LocationLabels:     mockLabels[:xrand.Pick(rng, 0, 0, 1, 2)],
		TolerancePercent:   xrand.Pick(rng, 0, 0, 20),
		SplitBytes:         xrand.Pick[uint64](rng, 0, 24*mebibyte),
		SplitKeys:          xrand.Pick[uint64](rng, 0, 24),
		MergeBytes:         xrand.Pick[uint64](rng, 0, 4*mebibyte),
		MergeKeys:          xrand.Pick[uint64](rng, 0, 4),
		SplitMergeInterval: xrand.Pick(rng, 0, 5*roundTime),
		MergeLoadMax:       xrand.Pick[uint64](rng, 0, 16),
		HotBytes:           xrand.Pick[uint64](rng, 0, 4, 16) * core.KeyCost,
	}
	cfg.Schedulers = nil
	for _, s := range schedule.Schedulers() {
		isPerStore := s.Check == nil && s.Schedule == nil
		if !isPerStore && s.Name != string(schedule.KindScatter) && rng.IntN(4) > 0 {
			cfg.Schedulers = append(cfg.Schedulers, s.Name)
		}
	}
	return cfg
}
