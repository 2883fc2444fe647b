package real

import (
	"time"

	"github.com/prometheus/procfs"

	"ordeal/world"
)

// usage implements world.Env.Usage for one of the node's actors.
func (inc *incarnation) usage(actor int) world.Usage {
	return world.Usage{
		Elapsed: time.Duration(inc.w.Now()),
		Turns:   inc.actors[actor].turnTime,
		Machine: machineTime(),
		Disk:    time.Duration(inc.syncTime.Load()),
	}
}

// machineTime returns world.Usage.Machine, which only Linux reports.
func machineTime() time.Duration {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0
	}
	stat, _ := proc.Stat() // it is zero after an error
	cpu := stat.CPUTotal
	seconds := cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ + cpu.Steal
	return time.Duration(seconds / float64(max(len(stat.CPU), 1)) * float64(time.Second))
}
