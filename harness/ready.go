package harness

import (
	"errors"
	"fmt"

	"ordeal/world"
)

// notStarted is the prefix of the reason for a system that never became ready. The verdict is not
// FAIL, because no fault was injected.
const notStarted = "the system did not start: "

func (r *Session) awaitReady() error {
	s, ok := r.System.(Ready)
	if !ok {
		return nil
	}
	err, given := errors.New("no response yet"), hopeless{}
	r.Stage.GoBlocking(r.Places.Helper, "ready", func(p world.Proc, turn func(func())) {
		for again := true; again; {
			now := s.Ready(p)
			turn(func() { err, again = now, now != nil && !r.stop && !errors.As(now, &given) })
			if again {
				p.Sleep(progressStep)
			}
		}
	})
	if r.Await(func() bool { return err != nil && given.error == nil }, StartMax) {
		return given.error
	}
	return fmt.Errorf("not ready after %v: %w", StartMax, err)
}
