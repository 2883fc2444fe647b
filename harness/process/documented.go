package process

import (
	"strings"

	"ordeal/checker/anomaly"
	"ordeal/harness"
)

// Documenter is implemented by an adapter that can identify failures that the system's authors have
// documented. Such a run still has the verdict FAIL, and its reasons include the note.
type Documenter interface {
	// Documented returns a note on the documented behavior, its source and the flag that prevents
	// it. It returns "" for a failure that must not happen with these settings.
	Documented(f Failure) string
}

// Failure describes one failure of a run.
type Failure struct {
	// Name is in lower case, such as "lost write", "stale read" or "long fork".
	Name string
	// Message gives the details, as the report shows them.
	Message string
	// Settings includes the values that the run's seed has chosen.
	Settings Settings
	// Nodes is the number of data nodes.
	Nodes int
	// PowerLoss is set if any node lost power during the run.
	PowerLoss bool
	// Blackout is set if a majority of the nodes lost power at the same time.
	Blackout bool
	// Damaged is set if a file of any node was damaged, or a node was wiped in place.
	Damaged bool
}

// IsStaleRead reports whether stale reads can explain the failure.
func (f Failure) IsStaleRead() bool {
	return f.Name == anomaly.StaleRead || f.Name == anomaly.LostOrStale
}

// IsCrash reports whether the failure is a panic, an exit or a failed assertion of a server.
func (f Failure) IsCrash() bool {
	return strings.HasPrefix(f.Name, kindPanic) ||
		strings.HasPrefix(f.Name, kindExit) ||
		strings.HasPrefix(f.Name, kindAssertion)
}

// IsLoss reports whether the loss of acknowledged writes can explain the failure. A lost write
// appears as various anomalies in lists and transactions. It cannot explain a value that was never
// written, nor a crash.
func (f Failure) IsLoss() bool {
	switch f.Name {
	case harness.KindNoRecovery, anomaly.FromNowhere, anomaly.FromFuture, anomaly.AbortedRead:
		return false
	}
	return !f.IsCrash()
}

// Documented implements harness.Documenter.
func (s *System) Documented(name, message string) string {
	d, ok := s.cfg.Adapter.(Documenter)
	if !ok {
		return ""
	}
	return d.Documented(Failure{
		Name:      name,
		Message:   message,
		Settings:  s.settings,
		Nodes:     s.cfg.Nodes,
		PowerLoss: s.powerLost.Load(),
		Blackout:  s.blackout.Load(),
		Damaged:   s.data.injected.Load(),
	})
}
