package frontier

// Pass runs only one of the two passes.
func (s Search[S]) Pass(depthFirst bool) (Result, int32) {
	return s.runPass(newSchedule(s.Spans), DefaultLimits, depthFirst)
}
