package catalog

import (
	"slices"

	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// needTolerance returns the capability of a system that tolerates any of the faults.
func needTolerance(description string, faults ...target.DataFault) fault.Requirement {
	return fault.ProcessOnly(fault.Requirement{Description: description, SupportedBy: func(t target.Target) bool {
		system, ok := target.As[target.Processes](t)
		return ok && slices.ContainsFunc(faults, system.Tolerates)
	}})
}

// Needs restricts the fault to systems that claim to survive it. Any other system may lose data
// without being wrong.
func (f DamageFile) Needs() []fault.Requirement {
	return []fault.Requirement{needTolerance("this kind of data loss (see tolerates in ordeal.yaml)", f.How)}
}

// The requirements of the forms for real servers, which must opt into them.
var (
	needFileDamage = needTolerance("damaged files, unless tolerates in ordeal.yaml lists them",
		target.FlipBit, target.TruncateFile)
	needNodeWipes = needTolerance("member replacement, and tolerates in ordeal.yaml does not allow a wipe",
		target.WipeInPlace, target.LoseDisk)
)

// DamageFile restarts a real server with a damaged file, or without its data.
type DamageFile struct {
	// Nodes selects the store, unless another one is already impaired; see selectNodeToImpair.
	Nodes fault.Selector
	How   target.DataFault
	// Choice selects the file and the position in it.
	Choice uint64
}

// Inject injects the fault, and does not wait for the store to serve again. It takes effect if any
// data was damaged.
func (f DamageFile) Inject(s *fault.Scope) (fault.Evidence, error) {
	n := s.Narrow(f.Nodes, selectNodeToImpair(s, f.Nodes))
	s.RiskData(n)
	// There is nothing to undo, because the target repairs nodes in the background.
	s.AfterHeal(func(world.Proc) (fault.Evidence, error) {
		return fault.Evidence{Text: s.Capability[target.Processes]().RepairStatus()}, nil
	})
	what, err := s.Capability[target.Processes]().InjectDataFault(n, f.How, f.Choice)
	err = fault.Wrapf(err, "damage %s", s.Name(n))
	if what == "" {
		return fault.WithoutEffect("%s was restarted, but has no eligible file", s.Name(n)).OnlyIf(err == nil), err
	}
	return fault.WithEffect("%s: %s", s.Name(n), what), err
}

// selectNodeToImpair returns the first selected store that is up. If a store is already impaired,
// it returns that one, because two stores may be a majority of some data's replicas however large
// the cluster is. It skips the fault unless all stores are serving.
func selectNodeToImpair(s *fault.Scope, sel fault.Selector) world.NodeID {
	n := s.SelectUp(sel)[0]
	if voters := len(target.VotersOf(s.Target)); voters < replaceMemberMin {
		s.Skipf("cannot risk the data of %s: the cluster has too few voters (%d)", s.Name(n), voters)
	}
	if other := FirstNotServing(s, s.Target); other != 0 {
		s.Skipf("cannot risk the data of %s: %s is not serving", s.Name(n), s.Name(other))
	}

	impaired := target.Optional(s.Target, target.Processes.Impaired)
	if len(impaired) > 0 && !slices.Contains(impaired, n) {
		return impaired[0]
	}
	return n
}

// choiceLimit is the exclusive upper bound on generated values of DamageFile.Choice.
const choiceLimit = 1 << 20

func randomFileDamage(d *fault.Dice) fault.Fault {
	return DamageFile{
		Nodes:  d.LeaderOrStore(2),
		How:    xrand.Pick(d.Rand, target.FlipBit, target.TruncateFile, target.ZeroBlock),
		Choice: d.Rand.Uint64N(choiceLimit),
	}
}
