package simtest

import (
	"fmt"

	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/cluster/simtest/internal/checks"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// AddToReport implements harness.Reporter.
func (sys system) AddToReport(d *report.Data) {
	r := sys.r
	d.Settings = r.Knobs.Changed(r.Config.KnobParams())
	d.Ranges = xslices.Map(r.Observer.Timeline.Ranges, func(g report.Range) report.Range {
		keys := r.Cluster.KeysBetween(g.Start, g.End)
		g.Start = []byte(keys.Start)
		g.End = []byte(keys.End)
		return g
	})
	d.Operators = r.Observer.Timeline.Operators
	d.OperatorsLost = r.Observer.Timeline.Dropped
	d.Logs = r.log.Since(0)
	hibernating := xslices.Join(r.Hibernation.Samples, ", ", func(n checks.HibernationSample) string {
		return fmt.Sprintf("%d of %d peers (%s)", n.Hibernating, n.Peers, n.When)
	})
	d.Facts = append(d.Facts, report.Fact{Name: "hibernating", Text: hibernating})
	for _, role := range r.Observer.Roles.Roles() {
		role.Keys = r.Cluster.KeysBetween([]byte(role.Keys.Start), []byte(role.Keys.End))
		d.Roles = append(d.Roles, role)
	}
	for _, role := range r.Observer.PDRoles.Roles() {
		role.Region = report.CoordinatorGroup
		d.Roles = append(d.Roles, role)
	}
	// These are the regions at the end of the run. d.Ranges holds their history.
	for _, g := range r.Cluster.Regions() {
		keys := r.Cluster.KeysBetween(g.Start, g.End)
		d.Regions = append(d.Regions, report.Region{
			ID:      g.ID,
			Start:   []byte(keys.Start),
			End:     []byte(keys.End),
			ConfVer: g.ConfVer,
			Version: g.Version,
			Leader:  g.Leader,
			Term:    g.Term,
			Peers:   g.Stores(),
		})
	}
}

// describer names the nodes of a cluster, and explains their packets.
type describer struct{}

// NodeName implements harness.MessageDescriber.
func (describer) NodeName(id world.NodeID) (name string, isServer bool) { return cluster.NodeName(id) }

// DescribeMessages implements harness.MessageDescriber.
func (describer) DescribeMessages(p world.Packet) []report.Message {
	return clustersim.DescribeMessages(p)
}

// NodeFiles implements harness.FileOwner.
func (sys system) NodeFiles() harness.NodeFiles { return sys.r.Cluster.NodeFiles }

// journalMax is the number of log lines that a run keeps for its report. A line takes about 200
// bytes.
const journalMax = 50_000

// openLog creates the run's log, and returns the journal that writes to it.
func (r *run) openLog(path string) (_ *journal.Journal, err error) {
	r.log, err = nodelog.Create(path, journalMax)
	if err != nil {
		return nil, err
	}
	j := journal.New(r.World.Now, r.log.Add)
	// A fault that crashes nodes at failpoints or file operations records only its own start and
	// end.
	r.World.OnCrash(func(id world.NodeID, crash *world.Crash) {
		node, _ := cluster.NodeName(id)
		j.NoteCrash(node, crash.Point)
	})
	return j, nil
}

// RunLogged performs a run without a directory, and returns the lines that the nodes logged. They
// include all region heartbeats and the commands of PD. firstFault is the time of the first fault,
// or 0 if the run had none.
func RunLogged(cfg Config) (lines []nodelog.Line, firstFault world.Time, err error) {
	r := assembleRun(cfg)
	prepared, err := r.prepare(cfg.Encode())
	if err != nil {
		return nil, 0, err
	}
	defer prepared.Close()
	journal.New(r.World.Now, r.log.Add).ListenToHeartbeats(r.Observer.PDs, cluster.PDName)
	prepared.Play()
	firstFault = xslices.Find(prepared.Summary().Faults, world.FaultRecord.IsFault).From()
	return r.log.Since(0), firstFault, nil
}
