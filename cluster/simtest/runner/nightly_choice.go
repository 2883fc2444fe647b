package runner

import "ordeal/cluster/simtest"

// take returns the next run and its number, unless the time is up.
func (u *night) take() (index uint64, cfg simtest.Config, more bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.state
	if u.elapsed() >= u.For || u.Runs > 0 && s.tonight().Runs+uint64(len(u.busy)) >= u.Runs {
		return 0, cfg, false
	}
	for index = s.Next; u.busy[index] || s.isAhead(index); index++ {
	}
	u.busy[index] = true
	return index, u.config(s.Base, index), true
}

// drop returns a run that was not finished. It is made when the night is resumed.
func (u *night) drop(index uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.busy, index)
}

// done counts a run.
func (u *night) done(index uint64, s *simtest.Summary) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.busy, index)
	u.state.finish(index)
	u.state.count(s)
}
