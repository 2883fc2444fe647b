package process

import (
	"strings"

	"ordeal/checker/anomaly"
)

// Documents is an adapter that knows which failures the system's authors have documented. A run with such a failure is
// still a FAIL, and says so with the note.
type Documents interface {
	// Documented returns a note: what is documented, on which page or in which issue, and which flag prevents it. It returns
	// "" for a failure that must not happen with these settings.
	Documented(f Failure) string
}

// Failure is one way in which a run has failed.
type Failure struct {
	// Name is in lower case, such as "lost write", "stale read" or "long fork". Message tells the case.
	Name, Message string
	Settings      Settings
	// Nodes is how many keep data.
	Nodes int
	// PowerLoss says that a node has lost power in the run.
	PowerLoss bool
}

// IsStaleRead says that reads of old values can explain the failure.
func (f Failure) IsStaleRead() bool { return f.Name == anomaly.StaleRead }

// IsLoss says that the loss of acknowledged writes can explain the failure. A loss looks like a stale read if the key is
// overwritten soon, and like other anomalies in lists and transactions. It can't explain a value that was never written.
func (f Failure) IsLoss() bool {
	return !strings.Contains(f.Name, "recover") && f.Name != "panic" && f.Name != anomaly.FromNowhere &&
		f.Name != anomaly.FromFuture && f.Name != anomaly.AbortedRead
}

// Documented implements harness.Documenter.
func (s *System) Documented(name, message string) string {
	d, ok := s.cfg.Adapter.(Documents)
	if !ok {
		return ""
	}
	return d.Documented(Failure{Name: name, Message: message, Settings: s.cfg.Settings, Nodes: s.cfg.Nodes,
		PowerLoss: s.powerLost.Load()})
}
