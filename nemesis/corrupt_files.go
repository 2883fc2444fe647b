package nemesis

import (
	"slices"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// needTolerance returns the capability of a system that tolerates any of the faults.
func needTolerance(description string, faults ...target.DataFault) requirement {
	return processOnly(requirement{description: description, supportedBy: func(t target.Target) bool {
		system, ok := target.As[target.Processes](t)
		return ok && slices.ContainsFunc(faults, system.Tolerates)
	}})
}

// Needs restricts the fault to systems that claim to survive it. Any other system may lose data
// without being wrong.
func (f damageFile) Needs() []requirement {
	return []requirement{needTolerance("this kind of data loss (see tolerates in ordeal.yaml)", f.How)}
}

// The requirements of the forms for real servers, which must opt into them.
var (
	needFileDamage = needTolerance("damaged files, unless tolerates in ordeal.yaml lists them",
		target.FlipBit, target.TruncateFile)
	needNodeWipes = needTolerance("member replacement, and tolerates in ordeal.yaml does not allow a wipe",
		target.WipeInPlace, target.LoseDisk)
)

// damageFile restarts a real server with a damaged file, or without its data.
type damageFile struct {
	// Nodes selects the store, unless another one is already impaired; see selectNodeToImpair.
	Nodes Selector
	How   target.DataFault
	// Choice selects the file and the position in it.
	Choice uint64
}

// Inject injects the fault, and does not wait for the store to serve again. It takes effect if any
// data was damaged.
func (f damageFile) Inject(s *Scope) (Evidence, error) {
	n := s.Narrow(f.Nodes, selectNodeToImpair(s, f.Nodes))
	s.RiskData(n)
	// There is nothing to undo, because the target repairs nodes in the background.
	s.AfterHeal(func(world.Proc) (Evidence, error) {
		return Evidence{Text: s.Capability[target.Processes]().RepairStatus()}, nil
	})
	what, err := s.Capability[target.Processes]().InjectDataFault(n, f.How, f.Choice)
	err = wrapf(err, "damage %s", s.Name(n))
	if what == "" {
		return withoutEffect("%s was restarted, but has no eligible file", s.Name(n)).onlyIf(err == nil), err
	}
	return withEffect("%s: %s", s.Name(n), what), err
}

// selectNodeToImpair returns the first selected store that is up. If a store is already impaired,
// it returns that one, because two stores may be a majority of some data's replicas however large
// the cluster is. It skips the fault unless all stores are serving.
func selectNodeToImpair(s *Scope, sel Selector) world.NodeID {
	n := s.SelectUp(sel)[0]
	if voters := len(target.VotersOf(s.Target)); voters < replaceMemberMin {
		s.Skipf("cannot risk the data of %s: the cluster has too few voters (%d)", s.Name(n), voters)
	}
	if other := firstNotServing(s, s.Target); other != 0 {
		s.Skipf("cannot risk the data of %s: %s is not serving", s.Name(n), s.Name(other))
	}

	impaired := callOptional(s.Target, target.Processes.Impaired)
	if len(impaired) > 0 && !slices.Contains(impaired, n) {
		return impaired[0]
	}
	return n
}

// choiceLimit is the exclusive upper bound on generated values of damageFile.Choice.
const choiceLimit = 1 << 20

func randomFileDamage(d *Dice) Fault {
	return damageFile{
		Nodes:  d.leaderOrStore(2),
		How:    xrand.Pick(d.rng, target.FlipBit, target.TruncateFile, target.ZeroBlock),
		Choice: d.rng.Uint64N(choiceLimit),
	}
}
