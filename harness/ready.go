package harness

import (
	"errors"
	"fmt"

	"ordeal/world"
)

func (s *Session) awaitReady() error {
	system, ok := s.System.(Ready)
	if !ok {
		return nil
	}
	err, given := errors.New("no response yet"), permanentError{}
	s.Runtime.GoBlocking(s.NodeIDs.Helper, "ready", func(p world.Proc, turn func(func())) {
		for again := true; again; {
			now := system.Ready(p)
			turn(func() { err, again = now, now != nil && !s.stop && !errors.As(now, &given) })
			if again {
				p.Sleep(progressStep)
			}
		}
	})
	if s.Await(func() bool { return err != nil && given.error == nil }, StartMax) {
		return given.error
	}
	return fmt.Errorf("not ready after %v: %w", StartMax, err)
}
