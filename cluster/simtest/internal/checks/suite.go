package checks

import "ordeal/cluster/simtest/internal/state"

// Suite holds the checks of one run that have a state. Each embeds a script, and reaches another
// one only through an explicit field.
type Suite struct {
	state.Script

	// Clients configures the workload's clients and checks their retries.
	Clients *Clients
	// Txns runs the background work of a transactional cluster.
	Txns *Transactions
	// Joining adds empty stores.
	Joining *Joining
	// Service sends the requests that the healed cluster must serve.
	Service *Service
	// Quiescence waits for background work to end, and compares the replicas.
	Quiescence *Quiescence
	// Reports compares the heartbeats with the truth.
	Reports *Reports
	// Hibernation checks that idle regions hibernate.
	Hibernation *Hibernation
	// Rest checks that automatic reactions end.
	Rest *Rest
	// Waits checks that a healthy cluster serves promptly.
	Waits *Waits
}

// NewSuite returns the checks of a run.
func NewSuite(sc state.Script) *Suite {
	c := &Suite{
		Script:      sc,
		Clients:     &Clients{Script: sc},
		Joining:     &Joining{Script: sc},
		Service:     &Service{Script: sc},
		Reports:     &Reports{Script: sc},
		Hibernation: &Hibernation{Script: sc},
		Rest:        &Rest{Script: sc},
		Waits:       &Waits{Script: sc},
	}
	c.Txns = &Transactions{Script: sc, clients: c.Clients}
	c.Quiescence = &Quiescence{Script: sc, reports: c.Reports}
	return c
}
