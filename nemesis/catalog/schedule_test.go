package catalog_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func anySelector(t *rapid.T, label string) fault.Selector {
	w := fault.Selector{Kind: fault.SelectorKind(rapid.IntRange(int(fault.SelectStore), int(fault.SelectAll)).Draw(t, label))}
	switch w.Kind {
	case fault.SelectAll:
	case fault.SelectStores:
		w.N = rapid.Uint64().Draw(t, label+" mask")
	default:
		w.N = uint64(rapid.Uint32().Draw(t, label+" number"))
	}
	return w
}

func anySide(t *rapid.T, label string) fault.Side {
	if rapid.Bool().Draw(t, label+" both") {
		return fault.SideBoth
	}
	return fault.Side{In: rapid.SampledFrom([]uint64{0, 5, 1 << 63, ^uint64(0)}).Draw(t, label)}
}

func anyPDSelector(t *rapid.T) fault.Selector {
	sel := fault.Selector{Kind: rapid.SampledFrom([]fault.SelectorKind{fault.SelectAllPD, fault.SelectPDLeader, fault.SelectPDMember}).Draw(t, "nodes")}
	if sel.Kind == fault.SelectPDMember {
		sel.N = uint64(rapid.Uint32().Draw(t, "number"))
	}
	return sel
}

func anyNodeSelector(t *rapid.T) fault.Selector {
	if rapid.Bool().Draw(t, "PD nodes") {
		return anyPDSelector(t)
	}
	return anySelector(t, "nodes")
}

func anyFault(t *rapid.T) fault.Fault {
	n := func(label string) uint64 { return uint64(rapid.Uint32().Draw(t, label)) }
	late := func(label string) time.Duration {
		return time.Duration(rapid.IntRange(0, 5000).Draw(t, label)) * time.Millisecond
	}
	switch rapid.IntRange(0, 32).Draw(t, "fault") {
	case 0:
		f := catalog.Partition{First: anySelector(t, "first"), Second: fault.Selector{Kind: fault.SelectRest}, PD: anySide(t, "pd"), Clients: anySide(t, "clients")}
		if f.OneWay = rapid.Bool().Draw(t, "oneway"); f.OneWay && rapid.Bool().Draw(t, "second") {
			f.Second = anySelector(t, "second")
			if rapid.Bool().Draw(t, "rest first") {
				f.First = fault.Selector{Kind: fault.SelectRest}
			}
		}
		return f
	case 1:
		return catalog.Kill{Nodes: anySelector(t, "nodes")}
	case 2:
		return catalog.Kill{Nodes: anyPDSelector(t)}
	case 18:
		return catalog.Pause{Nodes: anyNodeSelector(t)}
	case 19:
		percent := func(label string) uint64 { return rapid.Uint64Range(0, 100).Draw(t, label) }
		slow := time.Duration(rapid.IntRange(0, 5000).Draw(t, "slow")) * time.Millisecond
		return catalog.Net{Nodes: anyNodeSelector(t), LinkFault: world.LinkFault{
			Loss: percent("loss"), Duplicate: percent("duplicate"), Reorder: percent("reorder"), Replay: percent("replay"), Delay: slow,
		}}
	case 20:
		f := catalog.Disk{Nodes: anyNodeSelector(t)}
		switch rapid.IntRange(0, 2).Draw(t, "disk fault") {
		case 0:
			f.Stalls = true
		case 1:
			f.Fails = true
		default:
			f.Slow = time.Duration(rapid.IntRange(0, 5000).Draw(t, "slow")) * time.Millisecond
		}
		return f
	case 21:
		f := catalog.ClockSkew{Nodes: anyNodeSelector(t)}
		if rapid.Bool().Draw(t, "jumps") {
			f.Jump = time.Duration(rapid.IntRange(1, 5000).Draw(t, "jump")) * time.Millisecond
			if rapid.Bool().Draw(t, "back") {
				f.Jump, f.Back = 0, f.Jump
			}
		} else {
			f.Speed = rapid.Uint64Range(0, 100).Draw(t, "speed")
		}
		return f
	case 22:
		f := catalog.Restart{Rolling: rapid.Bool().Draw(t, "rolling"), Nodes: anySelector(t, "nodes")}
		if !f.Rolling {
			f.Times = rapid.Uint64Range(1, catalog.RestartMax).Draw(t, "times")
		}
		return f
	case 23:
		f := catalog.ShapedPartition{Kind: catalog.ShapeKind(rapid.IntRange(int(catalog.ShapeBridge), int(catalog.ShapeSwizzle)).Draw(t, "shape"))}
		switch f.Kind {
		case catalog.ShapeBridge:
			f.Mask, f.Over = rapid.Uint64().Draw(t, "mask"), n("over")
		case catalog.ShapeFlap:
			f.Nodes, f.Times = anySelector(t, "nodes"), rapid.Uint64Range(1, catalog.FlapsMax).Draw(t, "times")
		case catalog.ShapeSwizzle:
			f.Mask = rapid.Uint64().Draw(t, "mask")
		}
		return f
	case 15:
		return catalog.PDOperatorBurst{Orders: rapid.Uint64Range(0, catalog.BurstMax).Draw(t, "orders"), Pick: n("pick")}
	case 16:
		return catalog.Decommission{Nodes: anySelector(t, "nodes")}
	case 3:
		f := catalog.CrashAt{Point: anyPoint(t), Nodes: anySelector(t, "nodes"), Act: target.Act{Kind: target.ActKind(rapid.IntRange(0, 2).Draw(t, "act"))}}
		if f.Act.Kind == target.ActDelay {
			f.Act.By = time.Duration(rapid.Int64Range(1, int64(catalog.DelayMax)).Draw(t, "by"))
		}
		return f
	case 4:
		return catalog.TransferLeader{Region: n("region"), To: n("to")}
	case 5:
		f := catalog.ConfChange{Kind: catalog.ConfChangeKind(rapid.IntRange(1, 4).Draw(t, "kind")), Region: n("region")}
		if f.Kind == catalog.RemoveReplica || f.Kind == catalog.ReplaceReplica {
			f.From = n("from")
		}
		if f.Kind == catalog.AddReplica || f.Kind == catalog.ReplaceReplica {
			f.To = n("to")
		}
		return f
	case 6:
		return catalog.Merge{Region: n("region"), Right: rapid.Bool().Draw(t, "right"), Race: catalog.Race(rapid.IntRange(0, 4).Draw(t, "race"))}
	case 7:
		return catalog.JointChange{Region: n("region"), From: n("from"), To: n("to"), Swaps: n("swaps"),
			Explicit: rapid.Bool().Draw(t, "explicit"), Kill: rapid.Bool().Draw(t, "kill")}
	case 8:
		end := catalog.LearnerEnd(rapid.IntRange(int(catalog.LearnerStays), int(catalog.LearnerDemoted)).Draw(t, "end"))
		return catalog.Learner{Region: n("region"), On: n("on"), End: end}
	case 9:
		return catalog.ReplicaMove{Region: n("region"), From: n("from"), To: n("to"), Joint: rapid.Bool().Draw(t, "joint")}
	case 10:
		return catalog.BatchSplit{Region: n("region"), Keys: n("keys"), Right: rapid.Bool().Draw(t, "right")}
	case 11:
		f := catalog.PDPartition(anyPDSelector(t), rapid.Bool().Draw(t, "members"), 0)
		f.OneWay = rapid.Bool().Draw(t, "oneway")
		if f.PD == fault.SideBoth || rapid.Bool().Draw(t, "stores") {
			f.Second = fault.Stores(rapid.Uint64Min(1).Draw(t, "mask"))
		}
		return f
	case 12:
		return catalog.TransferPD{To: n("to"), DropRequest: rapid.Bool().Draw(t, "unheard")}
	case 13:
		more := rapid.IntRange(0, 2).Draw(t, "more")
		return catalog.BitRot{Nodes: anySelector(t, "nodes"), Block: n("block"), Sent: more == 1, Merged: more == 2}
	case 24:
		return catalog.EvictLeader{Nodes: anySelector(t, "nodes")}
	case 25:
		return catalog.IsolatedNewVoter{Region: n("region")}
	case 26:
		after := time.Duration(rapid.IntRange(0, 5000).Draw(t, "after")) * time.Millisecond
		return catalog.DivergentLog{Region: n("region"), Clients: rapid.Uint64().Draw(t, "clients"), After: after, Campaigns: rapid.Bool().Draw(t, "asks")}
	case 31:
		f := catalog.DelayMessages{What: target.HeldKind(rapid.IntRange(int(target.HeldLog), int(target.HeldVotes)).Draw(t, "what")), Region: n("region"), On: n("on")}
		if f.What != target.HeldVotes {
			f.Renew = f.What == target.HeldSnapshot && rapid.Bool().Draw(t, "replace-member")
			f.Fault = rapid.SampledFrom([]fault.Fault{catalog.Split{Region: n("of")}, catalog.TransferLeader{Region: n("of"), To: n("to")}, catalog.Merge{Region: n("of")}}).Draw(t, "change")
		}
		return f
	case 27:
		return catalog.Kill{Nodes: anySelector(t, "nodes"), Process: true}
	case 28:
		return catalog.AdminCommand{What: rapid.StringMatching(`[a-z]+(-[a-z]+)?`).Draw(t, "what"), Nodes: anySelector(t, "nodes")}
	case 32:
		return catalog.DamageFile{Nodes: anySelector(t, "nodes"), How: target.DataFault(rapid.IntRange(int(target.FlipBit), int(target.ZeroBlock)).Draw(t, "how")), Choice: n("choice")}
	case 17:
		nodes := anySelector(t, "nodes")
		return rapid.SampledFrom([]fault.Fault{catalog.DamageFile{Nodes: nodes, How: target.WipeInPlace}, catalog.DamageFile{Nodes: nodes, How: target.LoseDisk}, catalog.Kill{Nodes: nodes, Graceful: true},
			catalog.AdminCommandAt{What: "compact", Nodes: nodes, Event: target.AtElection}, catalog.CrashOn{Event: target.OnAdminCommand, Nodes: nodes, Process: true}}).Draw(t, "of processes")
	case 29:
		return catalog.ReplaceMember{Nodes: anySelector(t, "nodes")}
	case 30:
		return catalog.DelayedLeader{First: late("first"), Others: late("others"), Heard: late("heard"), Times: rapid.Uint64Range(1, catalog.DelayRoundsMax).Draw(t, "times")}
	default:
		return catalog.Split{Region: n("region")}
	}
}

func TestFaultTextRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		want := anyEntryFault(t)
		got, err := ParseFault(fault.Text(want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

func TestScheduleTextRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var want nemesis.Schedule
		for range rapid.IntRange(0, 5).Draw(t, "entries") {
			e := fault.Entry{At: time.Duration(rapid.Int64Range(0, 1e13).Draw(t, "at")), Fault: anyEntryFault(t)}
			if fault.HasDuration(e.Fault) {
				e.For = time.Duration(rapid.Int64Range(1, 1e13).Draw(t, "for"))
			}
			want = append(want, e)
		}
		got, err := nemesis.ParseSchedule(want.String())
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

func TestFaultText(t *testing.T) {
	t.Parallel()
	rest := fault.Selector{Kind: fault.SelectRest}
	for text, f := range map[string]fault.Fault{
		"partition halves(0x15) pd=in":                                catalog.Partition{First: fault.Stores(0x15), Second: rest, PD: fault.SideIn, Clients: fault.SideBoth},
		"partition isolate(store(3)) pd=out":                          catalog.Partition{First: fault.Store(3), Second: rest, PD: fault.SideOut, Clients: fault.SideBoth},
		"partition isolate(leader(7))":                                catalog.Partition{First: fault.LeaderSelector(7), Second: rest, PD: fault.SideBoth, Clients: fault.SideBoth},
		"partition oneway(leader(2)->rest)":                           catalog.Partition{First: fault.LeaderSelector(2), Second: rest, OneWay: true, PD: fault.SideBoth, Clients: fault.SideBoth},
		"partition oneway(rest->any(1)) clients=0x5":                  catalog.Partition{First: rest, Second: fault.Selector{Kind: fault.SelectAny, N: 1}, OneWay: true, PD: fault.SideBoth, Clients: fault.Side{In: 5}},
		"kill store(3)":                                               catalog.Kill{Nodes: fault.Store(3)},
		"kill all":                                                    catalog.Kill{Nodes: fault.Selector{Kind: fault.SelectAll}},
		"kill pd":                                                     catalog.Kill{Nodes: fault.EveryPDMember},
		"kill pd leader":                                              catalog.Kill{Nodes: fault.Selector{Kind: fault.SelectPDLeader}},
		"kill pd any(2)":                                              catalog.Kill{Nodes: fault.PDMemberSelector(2)},
		"pd-partition leader members":                                 catalog.PDPartition(fault.Selector{Kind: fault.SelectPDLeader}, true, 0),
		"pd-partition any(1) members stores=0x5 oneway":               catalog.Partition{First: fault.PDMemberSelector(1), Second: fault.Stores(5), OneWay: true, PD: fault.SideOut, Clients: fault.SideBoth},
		"pd-partition all stores=0x3":                                 catalog.PDPartition(fault.EveryPDMember, false, 3),
		"transfer-leader pd to(2)":                                    catalog.TransferPD{To: 2},
		"crash-at crashAfterApply leader(4)":                          catalog.CrashAt{Point: "crashAfterApply", Nodes: fault.LeaderSelector(4)},
		"transfer-leader region(1) to(2)":                             catalog.TransferLeader{Region: 1, To: 2},
		"conf-change add region(1) on(2)":                             catalog.ConfChange{Kind: catalog.AddReplica, Region: 1, To: 2},
		"conf-change remove region(1) from(2)":                        catalog.ConfChange{Kind: catalog.RemoveReplica, Region: 1, From: 2},
		"conf-change shrink region(1)":                                catalog.ConfChange{Kind: catalog.ShrinkRegion, Region: 1},
		"conf-change replace region(1) 2->3":                          catalog.ConfChange{Kind: catalog.ReplaceReplica, Region: 1, From: 2, To: 3},
		"pd-operator-burst orders(9) pick(4294967295)":                catalog.PDOperatorBurst{Orders: 9, Pick: 4294967295},
		"wipe store(2)":                                               catalog.Wipe{Nodes: fault.Store(2)},
		"wipe pd any(2)":                                              catalog.WipePD{Nodes: fault.PDMemberSelector(2)},
		"decommission pd leader":                                      catalog.RemovePDMembers{Nodes: fault.Selector{Kind: fault.SelectPDLeader}},
		"decommission pd any(2) twice":                                catalog.RemovePDMembers{Nodes: fault.PDMemberSelector(2), Twice: true},
		"wipe any(3) dead":                                            catalog.Wipe{Nodes: fault.Selector{Kind: fault.SelectAny, N: 3}, Dead: true},
		"wipe leader(1) blank":                                        catalog.Wipe{Nodes: fault.LeaderSelector(1), Blank: true},
		"bit-rot store(2) block(9) merged":                            catalog.BitRot{Nodes: fault.Store(2), Block: 9, Merged: true},
		"bit-rot any(3) block(9) sent":                                catalog.BitRot{Nodes: fault.Selector{Kind: fault.SelectAny, N: 3}, Block: 9, Sent: true},
		"evict-leader store(2)":                                       catalog.EvictLeader{Nodes: fault.Store(2)},
		"deposed-leader newcomer region(3)":                           catalog.IsolatedNewVoter{Region: 3},
		"deposed-leader tail region(3) clients=0x5 after 0.020s":      catalog.DivergentLog{Region: 3, Clients: 5, After: 20 * time.Millisecond, Campaigns: false},
		"deposed-leader tail region(3) clients=0x5 after 0.020s asks": catalog.DivergentLog{Region: 3, Clients: 5, After: 20 * time.Millisecond, Campaigns: true},
		"delay-messages log region(3) on(1): split region(0)":         catalog.DelayMessages{What: target.HeldLog, Region: 3, On: 1, Fault: catalog.Split{}},
		"delay-messages snapshot region(3) on(1): conf-change add region(0) on(2)": catalog.DelayMessages{What: target.HeldSnapshot, Region: 3, On: 1, Fault: catalog.ConfChange{Kind: catalog.AddReplica, To: 2}},
		"delay-messages snapshot region(3) on(1) renew: split region(0)":           catalog.DelayMessages{What: target.HeldSnapshot, Region: 3, On: 1, Renew: true, Fault: catalog.Split{}},
		"delay-messages removal region(3) on(1)":                                   catalog.DelayMessages{What: target.HeldVotes, Region: 3, On: 1},
		"bit-rot any(3) log(99)":                                                   catalog.CorruptLog{Nodes: fault.Selector{Kind: fault.SelectAny, N: 3}, Record: 99},
		"decommission store(2)":                                                    catalog.Decommission{Nodes: fault.Store(2)},
		"decommission leader(3)":                                                   catalog.Decommission{Nodes: fault.LeaderSelector(3)},
		"partition bridge(0x3) over(4)":                                            catalog.ShapedPartition{Kind: catalog.ShapeBridge, Mask: 3, Over: 4},
		"partition ring":                                                           catalog.ShapedPartition{Kind: catalog.ShapeRing},
		"partition flap(leader(2)) times(3)":                                       catalog.ShapedPartition{Kind: catalog.ShapeFlap, Nodes: fault.LeaderSelector(2), Times: 3},
		"partition swizzle(0x1b)":                                                  catalog.ShapedPartition{Kind: catalog.ShapeSwizzle, Mask: 0x1b},
		"pause leader(3)":                                                          catalog.Pause{Nodes: fault.LeaderSelector(3)},
		"pause pd leader":                                                          catalog.Pause{Nodes: fault.Selector{Kind: fault.SelectPDLeader}},
		"restart rolling all":                                                      catalog.Restart{Rolling: true, Nodes: fault.Selector{Kind: fault.SelectAll}},
		"restart loop leader(1) times(4)":                                          catalog.Restart{Nodes: fault.LeaderSelector(1), Times: 4},
		"restart loop leader(1) times(4) late(0.250s)":                             catalog.Restart{Nodes: fault.LeaderSelector(1), Times: 4, Late: 250 * time.Millisecond},
		"net store(2) loss(5) duplicate(6) reorder(7) delay(0.080s)":               catalog.Net{Nodes: fault.Store(2), LinkFault: world.LinkFault{Loss: 5, Duplicate: 6, Reorder: 7, Delay: 80 * time.Millisecond}},
		"net store(2) loss(5) duplicate(6) reorder(7) replay(8) delay(0.000s)":     catalog.Net{Nodes: fault.Store(2), LinkFault: world.LinkFault{Loss: 5, Duplicate: 6, Reorder: 7, Replay: 8}},
		"disk store(2) slow(0.080s)":                                               catalog.Disk{Nodes: fault.Store(2), DiskFault: world.DiskFault{Slow: 80 * time.Millisecond}},
		"disk store(1) full":                                                       catalog.Disk{Nodes: fault.Store(1), DiskFault: world.DiskFault{Full: true}},
		"disk leader(1) low":                                                       catalog.Disk{Nodes: fault.LeaderSelector(1), DiskFault: world.DiskFault{Low: true}},
		"disk store(1) unreadable":                                                 catalog.Disk{Nodes: fault.Store(1), DiskFault: world.DiskFault{Unreadable: true}},
		"disk pd any(1) stalls":                                                    catalog.Disk{Nodes: fault.PDMemberSelector(1), DiskFault: world.DiskFault{Stalls: true}},
		"disk leader(2) fails":                                                     catalog.Disk{Nodes: fault.LeaderSelector(2), DiskFault: world.DiskFault{Fails: true}},
		"clock store(2) jump(1.200s)":                                              catalog.ClockSkew{Nodes: fault.Store(2), Jump: 1200 * time.Millisecond},
		"clock pd all speed(50)":                                                   catalog.ClockSkew{Nodes: fault.EveryPDMember, Speed: 50},
		"clock all back(3600.000s)":                                                catalog.ClockSkew{Nodes: fault.Selector{Kind: fault.SelectAll}, Back: time.Hour},
		"hold apply follower(3) region(3)":                                         catalog.HoldApply{Nodes: fault.Selector{Kind: fault.SelectFollower, N: 3}, Region: 3},
		"hold apply held-store everything":                                         catalog.HoldApply{Nodes: fault.HeldStore, AllRegions: true},
		"hold apply all everything":                                                catalog.HoldApply{Nodes: fault.EveryStore, AllRegions: true},
		"hold apply all region(1)":                                                 catalog.HoldApply{Nodes: fault.EveryStore, Region: 1},
		"hold tasks all":                                                           catalog.HoldTasks{Nodes: fault.EveryStore},
		"kill majority(1) process":                                                 catalog.Kill{Nodes: fault.Selector{Kind: fault.SelectMajority, N: 1}, Process: true},
		"admin-command compact leader(0)":                                          catalog.AdminCommand{What: "compact", Nodes: fault.LeaderSelector(0)},
		"crash-on rename store(2) process":                                         catalog.CrashOn{Event: target.OnRename, Nodes: fault.Store(2), Process: true},
		"crash-on new-leader all":                                                  catalog.CrashOn{Event: target.OnNewLeader, Nodes: fault.Selector{Kind: fault.SelectAll}, Process: false},
		"replace-member store(2)":                                                  catalog.ReplaceMember{Nodes: fault.Store(2)},
		"delayed-leader first(0.900s) others(1.500s) heard(4.000s) times(3)":       catalog.DelayedLeader{First: 900 * time.Millisecond, Others: 1500 * time.Millisecond, Heard: 4 * time.Second, Times: 3},
		"split region(9)":                                                          catalog.Split{Region: 9},
		"joint region(1) 2->3 swaps(2)":                                            catalog.JointChange{Region: 1, From: 2, To: 3, Swaps: 2},
		"joint region(1) 2->3 swaps(1) explicit":                                   catalog.JointChange{Region: 1, From: 2, To: 3, Swaps: 1, Explicit: true},
		"joint region(1) 2->3 swaps(1) kill":                                       catalog.JointChange{Region: 1, From: 2, To: 3, Swaps: 1, Kill: true},
		"learner region(1) on(2) stays":                                            catalog.Learner{Region: 1, On: 2, End: catalog.LearnerStays},
		"learner region(1) on(2) demoted":                                          catalog.Learner{Region: 1, On: 2, End: catalog.LearnerDemoted},
		"replace region(1) 2->3":                                                   catalog.ReplicaMove{Region: 1, From: 2, To: 3},
		"replace region(1) 2->3 joint":                                             catalog.ReplicaMove{Region: 1, From: 2, To: 3, Joint: true},
		"batch-split region(1) keys(3) left":                                       catalog.BatchSplit{Region: 1, Keys: 3},
		"batch-split region(1) keys(3) right":                                      catalog.BatchSplit{Region: 1, Keys: 3, Right: true},
		"merge region(9) left":                                                     catalog.Merge{Region: 9},
		"merge into region(9)":                                                     catalog.Absorb{Region: 9},
		"deposed-leader transfer region(4)":                                        catalog.DeposedLeader{Region: 4, Transfer: true},
		"deposed-leader merge region(4) right":                                     catalog.DeposedLeader{Region: 4, Merge: true, Right: true},
		"deposed-leader merge region(4) left after 1.200s long":                    catalog.DeposedLeader{Region: 4, Merge: true, After: 1200 * time.Millisecond, Long: true},
		"deposed-leader merge region(4) left after 1.200s":                         catalog.DeposedLeader{Region: 4, Merge: true, After: 1200 * time.Millisecond},
		"deposed-leader late(0.700s) region(4) clients=0x1 after 1.200s":           catalog.DeposedLeader{Region: 4, Late: 700 * time.Millisecond, Clients: 1, After: 1200 * time.Millisecond},
		"deposed-leader restart region(4) clients=0x3 after 1.200s":                catalog.DeposedLeader{Region: 4, Clients: 3, After: 1200 * time.Millisecond},
		"merge region(9) right":                                                    catalog.Merge{Region: 9, Right: true},
		"merge region(9) left racing source":                                       catalog.Merge{Region: 9, Race: catalog.RaceSource},
	} {
		require.Equal(t, text, fault.Text(f))
		got, err := ParseFault(text)
		require.NoError(t, err)
		require.Equal(t, f, got)
	}
	same, err := ParseFault("  partition  isolate( stores(0x15)) pd=0x0 clients=both ")
	require.NoError(t, err)
	require.Equal(t, "partition halves(0x15) pd=out", fault.Text(same))
}

var _ world.Proc = (*fakeProc)(nil)

var _ target.Target = (*fakeTarget)(nil)

// ParseFault parses the output of [fault.Text]. An error gives the column and the expected input.
func ParseFault(text string) (fault.Fault, error) {
	s := &fault.Scanner{Text: text}
	f, ok := s.Fault()
	if !ok {
		return nil, fmt.Errorf("fault %q: %w", text, s.ParseError())
	}
	return f, nil
}
