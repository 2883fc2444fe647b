package harness

import (
	"errors"
	"fmt"

	"ordeal/world"
)

func (r *Session) awaitReady() error {
	s, ok := r.System.(Ready)
	if !ok {
		return nil
	}
	err, given := errors.New("no response yet"), permanentError{}
	r.Runtime.GoBlocking(r.NodeIDs.Helper, "ready", func(p world.Proc, turn func(func())) {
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
