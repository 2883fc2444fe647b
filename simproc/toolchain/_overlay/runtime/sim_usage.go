package runtime

// simAppendCreators appends to list, for each goroutine of the program, the name of the function that has
// started it and a zero byte. No other goroutine may run meanwhile.
func simAppendCreators(list []byte) []byte {
	forEachGRace(func(gp *g) {
		if gp.bubble != nil && readgstatus(gp) != _Gdead {
			list = append(list, funcname(findfunc(gp.gopc))...)
			list = append(list, 0)
		}
	})
	return list
}
