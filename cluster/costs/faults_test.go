package costs_test

import (
	"errors"
	"fmt"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// A fault without an effect would let a script pass in vain, so the commands in this file print the
// faults that were skipped, and the scheduled faults and requests that had no effect.

// parseFault parses a line of a schedule that has neither a start time nor a duration.
func (s *script) parseFault(line string) fault.Fault {
	entries, err := nemesis.ParseSchedule("+0s " + line)
	if err != nil {
		var lastingErr error
		if entries, lastingErr = nemesis.ParseSchedule("+0s for 1s " + line); lastingErr != nil {
			s.must(errors.Join(err, lastingErr))
		}
	}
	return entries[0].Fault
}

// inject injects the faults of the input.
func (s *script) inject() {
	for _, line := range s.lines() {
		fault := s.parseFault(line)
		s.do(cluster.NemesisNode, func(p world.Proc) error {
			injection := s.injector.Inject(p, 0 /* action */, fault)
			if injection.Skipped != "" {
				s.printf("%s: skipped: %s", line, injection.Skipped)
			}
			return injection.Err
		})
	}
}

// heal ends all faults of the command inject.
func (s *script) heal() { s.do(cluster.NemesisNode, s.injector.HealAll) }

// runSchedule runs the schedule of the input until its last fault has ended. With the argument
// refused, the cluster must refuse each change of the schedule.
func (s *script) runSchedule() {
	wantsEffect := !s.flag("refused")
	entries, err := nemesis.ParseSchedule(s.d.Input)
	s.must(err)
	s.do(cluster.NemesisNode, func(p world.Proc) error {
		for _, r := range nemesis.Run(p, s.sim, entries, patience, nil /* log */) {
			switch {
			case !r.TookEffect && (wantsEffect || r.Skipped != ""):
				s.printf("%s: no effect: %s%s", r.Fault, r.Skipped, r.Evidence)
			case r.TookEffect && !wantsEffect:
				s.printf("%s: not refused: %s", r.Fault, r.Evidence)
			}
		}
		return nil
	})
}

// requestChanges requests each change of the input on a quiescent cluster, which must perform it.
//
// With the argument lose, it instead requests each change once per listed type of message, and
// drops the first message of that type. The requester may give up before the cluster retries, so
// such a request need not succeed.
func (s *script) requestChanges() {
	losses := s.arg[[]string]("lose", nil)
	for _, line := range s.lines() {
		if losses == nil {
			if result := s.request(line); !result.TookEffect || result.Err != nil {
				s.printf("%s: no effect: %s%s (error: %v)", line, result.Skipped, result.Text, result.Err)
			}
		}
		for _, kind := range losses {
			stop := s.sim.DropMessages(target.DropSelector{Type: kind, Nth: 1})
			result := s.request(line)
			if dropped := stop(); dropped == 0 || result.Skipped != "" {
				s.printf("%s: no %s lost: %s%s", line, kind, result.Skipped, result.Text)
			}
		}
	}
}

// request requests one change, and waits until PD has restored the number of replicas.
func (s *script) request(line string) (result nemesis.Injection) {
	fault := s.parseFault(line)
	s.do(cluster.NemesisNode, func(p world.Proc) error {
		// PD would remove a new replica before the request has removed the old one.
		if err := s.pauseRepairs(p, patience); err != nil {
			return err
		}
		result = s.injector.Inject(p, 0 /* action */, fault)
		result.Err = errors.Join(result.Err, result.Heal(p))
		return s.pauseRepairs(p, 0)
	})
	s.settle()
	return result
}

// pauseRepairs pauses PD's replica checker for the duration d. A duration of 0 resumes it.
func (s *script) pauseRepairs(p world.Proc, d time.Duration) error {
	pause := &ordealpb.SchedulerPause{Name: string(schedule.KindReplica), Milliseconds: uint64(d.Milliseconds())}
	req := &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Pause{Pause: pause}}
	if _, err := s.sim.Client(p).Policy(req); err != nil {
		return fmt.Errorf("pause PD's repairs for %v: %w", d, err)
	}
	return nil
}
