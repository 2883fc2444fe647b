package frontier

// Pass runs only one of the two passes.
func (s Search[S]) Pass(depthFirst bool) (Answer, int32) {
	return s.pass(newSchedule(s.Spans), Usual, depthFirst)
}
