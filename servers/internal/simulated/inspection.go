package simulated

import (
	"debug/buildinfo"
	"slices"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
)

// inspect makes the world perform the parts of an inspection that need its processes.
func (h *Host) inspect(in *runs.Inspection) {
	if in.FailedAt != 0 {
		h.world.Before(in.Origin+time.Duration(in.FailedAt), h.dumpGoroutines)
	}
	if in.Hold == nil {
		return
	}
	h.world.Before(in.Origin+time.Duration(in.Hold.At), func() {
		h.holding = true
		for _, n := range h.servers() {
			if !n.CanInspect() {
				continue
			}
			if attach := h.nextAttacher(n); attach != nil {
				n.Hold(attach)
			}
		}
	})
}

// servers returns the nodes of the system.
func (h *Host) servers() []*simproc.Node { return h.nodes[:len(h.cfg.Nodes)] }

// nextAttacher returns the function that attaches a debugger to the current or the next process of a node,
// which the caller must then hold. It returns nil if that process is not to be held.
func (h *Host) nextAttacher(n *simproc.Node) simproc.Attacher {
	if !h.holding || !slices.Contains(h.servers(), n) {
		return nil
	}
	in := h.cfg.Inspection
	isOver := in.Hold.Until != 0 && h.world.Now() > in.Origin+time.Duration(in.Hold.Until)
	if isOver || (in.Hold.Node != "" && in.Hold.Node != n.Name()) {
		return nil
	}
	h.holding = in.Hold.Node == ""
	return func(pid int) error {
		return in.Attach(runs.HeldProcess{
			PID:        pid,
			Node:       n.Name(),
			Origin:     simproc.Origin(in.Origin),
			Entries:    []string{simproc.HeldFunction},
			SourceDirs: toolchain.SourceDirs(n.Executable()),
		})
	}
}

// dumpGoroutines sets h.goroutines.
func (h *Host) dumpGoroutines() {
	for _, n := range h.servers() {
		if !n.CanInspect() {
			continue
		}
		text, err := n.Goroutines()
		if err != nil {
			continue // the next turn notices the exit
		}
		dump := runs.GoroutineDump{Node: n.Name(), Text: text}
		if info, err := buildinfo.ReadFile(n.Executable()); err == nil {
			dump.Main = info.Path
		}
		h.goroutines = append(h.goroutines, dump)
	}
}

// Goroutines returns the goroutines that the nodes of an inspected run had just before its failure.
func (h *Host) Goroutines() []runs.GoroutineDump { return h.goroutines }

// Party returns the name of a node in a report.Message.
func (h *Host) Party(n *simproc.Node) string {
	if slices.Contains(h.servers(), n) {
		return n.Name()
	}
	return report.Clients
}
