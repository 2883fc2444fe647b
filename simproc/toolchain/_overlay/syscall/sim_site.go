package syscall

import _ "unsafe" // for go:linkname

// The functions without a body are implemented and documented in the overlay of package runtime.

//go:linkname simAddPause runtime.simAddPause
func simAddPause(point int, function, caller string, odds uint64, length int64)

//go:linkname simRemovePauses runtime.simRemovePauses
func simRemovePauses()

//go:linkname simBeforeSync runtime.simBeforeSync
func simBeforeSync()

//go:linkname simAwaitSync runtime.simAwaitSync
func simAwaitSync(length int64)

//go:linkname simBeforeFileChange runtime.simBeforeFileChange
func simBeforeFileChange()

//go:linkname simSetWatch runtime.simSetWatch
func simSetWatch(isOn bool, idleMin int64)

//go:linkname simEndHold runtime.simEndHold
func simEndHold(id uint64)

//go:linkname simSetPauseMax runtime.simSetPauseMax
func simSetPauseMax(ns int64)

//go:linkname simDelayUpTo runtime.simDelayUpTo
func simDelayUpTo(limit int64) int64

// simSetPauses decodes the data of a simPausesAre packet, which simproc.Node.SetPauses encodes.
func simSetPauses(b []byte) {
	takeName := func() string {
		name := string(b[:clen(b)])
		b = b[len(name)+1:]
		return name
	}
	simRemovePauses()
	for len(b) > 0 {
		point, odds, length := int(b[0]), simGet64(b[1:]), int64(simGet64(b[9:]))
		b = b[17:]
		function := takeName()
		caller := takeName()
		simAddPause(point, function, caller, odds, length)
	}
}
