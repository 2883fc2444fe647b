package runtime

// simCreator counts the goroutines that one go statement has started.
type simCreator struct {
	pc         uintptr
	goroutines int
}

// simCreators is the table of simAppendCreators. Further go statements than it has room for are not counted.
var simCreators [1 << 12]simCreator

// simAppendCreators appends to list, for each goroutine of the program, the name of the function that has
// started it and a zero byte. No other goroutine may run meanwhile.
//
// The order of the runtime's own list depends on real time. The goroutines are therefore sorted by their go
// statements first, without any allocation.
func simAppendCreators(list []byte) []byte {
	sorted := simCreators[:0]
	forEachGRace(func(gp *g) {
		if gp.bubble == nil || readgstatus(gp) == _Gdead {
			return
		}
		i := 0
		for i < len(sorted) && sorted[i].pc < gp.gopc {
			i++
		}
		switch {
		case i < len(sorted) && sorted[i].pc == gp.gopc:
			sorted[i].goroutines++
		case len(sorted) < cap(sorted):
			sorted = sorted[:len(sorted)+1]
			copy(sorted[i+1:], sorted[i:])
			sorted[i] = simCreator{pc: gp.gopc, goroutines: 1}
		}
	})

	for _, c := range sorted {
		for range c.goroutines {
			list = append(list, funcname(findfunc(c.pc))...)
			list = append(list, 0)
		}
	}
	return list
}
