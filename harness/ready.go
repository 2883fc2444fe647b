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
	err, permanent := errors.New("no response yet"), permanentError{}
	s.Runtime.GoBlocking(s.NodeIDs.Helper, "ready", func(p world.Proc, locked func(func())) {
		for retry := true; retry; {
			now := system.Ready(p)
			locked(func() { err, retry = now, now != nil && !s.stop && !errors.As(now, &permanent) })
			if retry {
				p.Sleep(progressInterval)
			}
		}
	})
	if s.Await(func() bool { return err != nil && permanent.error == nil }, StartTimeout) {
		return permanent.error
	}
	return fmt.Errorf("not ready after %v: %w", StartTimeout, err)
}
