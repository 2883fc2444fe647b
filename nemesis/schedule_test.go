package nemesis

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/nemesis/target"
	"ordeal/world"
)

func anySelector(t *rapid.T, label string) Selector {
	w := Selector{Kind: SelectorKind(rapid.IntRange(int(SelectStore), int(SelectAll)).Draw(t, label))}
	switch w.Kind {
	case SelectAll:
	case SelectStores:
		w.N = rapid.Uint64().Draw(t, label+" mask")
	default:
		w.N = uint64(rapid.Uint32().Draw(t, label+" number"))
	}
	return w
}

func anySide(t *rapid.T, label string) Side {
	if rapid.Bool().Draw(t, label+" both") {
		return SideBoth
	}
	return Side{In: rapid.SampledFrom([]uint64{0, 5, 1 << 63, ^uint64(0)}).Draw(t, label)}
}

func anyPDSelector(t *rapid.T) Selector {
	sel := Selector{Kind: rapid.SampledFrom(memberSelectors).Draw(t, "nodes")}
	if sel.Kind == SelectPDMember {
		sel.N = uint64(rapid.Uint32().Draw(t, "number"))
	}
	return sel
}

func anyNodeSelector(t *rapid.T) Selector {
	if rapid.Bool().Draw(t, "PD nodes") {
		return anyPDSelector(t)
	}
	return anySelector(t, "nodes")
}

func anyFault(t *rapid.T) Fault {
	n := func(label string) uint64 { return uint64(rapid.Uint32().Draw(t, label)) }
	late := func(label string) time.Duration {
		return time.Duration(rapid.IntRange(0, 5000).Draw(t, label)) * time.Millisecond
	}
	switch rapid.IntRange(0, 32).Draw(t, "fault") {
	case 0:
		f := Partition{First: anySelector(t, "first"), Second: Selector{Kind: SelectRest}, PD: anySide(t, "pd"), Clients: anySide(t, "clients")}
		if f.OneWay = rapid.Bool().Draw(t, "oneway"); f.OneWay && rapid.Bool().Draw(t, "second") {
			f.Second = anySelector(t, "second")
			if rapid.Bool().Draw(t, "rest first") {
				f.First = Selector{Kind: SelectRest}
			}
		}
		return f
	case 1:
		return Kill{Nodes: anySelector(t, "nodes")}
	case 2:
		return Kill{Nodes: anyPDSelector(t)}
	case 18:
		return pauseFault{anyNodeSelector(t)}
	case 19:
		percent := func(label string) uint64 { return rapid.Uint64Range(0, 100).Draw(t, label) }
		slow := time.Duration(rapid.IntRange(0, 5000).Draw(t, "slow")) * time.Millisecond
		return netFault{anyNodeSelector(t), world.LinkFault{
			Loss: percent("loss"), Duplicate: percent("duplicate"), Reorder: percent("reorder"), Replay: percent("replay"), Delay: slow,
		}}
	case 20:
		f := diskFault{Nodes: anyNodeSelector(t)}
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
		f := clockFault{Nodes: anyNodeSelector(t)}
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
		f := restartFault{Rolling: rapid.Bool().Draw(t, "rolling"), Nodes: anySelector(t, "nodes")}
		if !f.Rolling {
			f.Times = rapid.Uint64Range(1, restartMax).Draw(t, "times")
		}
		return f
	case 23:
		f := shapeFault{Kind: shapeKind(rapid.IntRange(int(shapeBridge), int(shapeSwizzle)).Draw(t, "shape"))}
		switch f.Kind {
		case shapeBridge:
			f.Mask, f.Over = rapid.Uint64().Draw(t, "mask"), n("over")
		case shapeFlap:
			f.Nodes, f.Times = anySelector(t, "nodes"), rapid.Uint64Range(1, flapsMax).Draw(t, "times")
		case shapeSwizzle:
			f.Mask = rapid.Uint64().Draw(t, "mask")
		}
		return f
	case 15:
		return pdOperatorBurst{Orders: rapid.Uint64Range(0, burstMax).Draw(t, "orders"), Pick: n("pick")}
	case 16:
		return decommissionFault{anySelector(t, "nodes")}
	case 3:
		f := crashAt{Point: anyPoint(t), Nodes: anySelector(t, "nodes"), Act: target.Act{Kind: target.ActKind(rapid.IntRange(0, 2).Draw(t, "act"))}}
		if f.Act.Kind == target.ActDelay {
			f.Act.By = time.Duration(rapid.Int64Range(1, int64(delayMax)).Draw(t, "by"))
		}
		return f
	case 4:
		return TransferLeader{Region: n("region"), To: n("to")}
	case 5:
		f := ConfChange{Kind: ConfChangeKind(rapid.IntRange(1, 4).Draw(t, "kind")), Region: n("region")}
		if f.Kind == RemoveReplica || f.Kind == ReplaceReplica {
			f.From = n("from")
		}
		if f.Kind == AddReplica || f.Kind == ReplaceReplica {
			f.To = n("to")
		}
		return f
	case 6:
		return Merge{Region: n("region"), Right: rapid.Bool().Draw(t, "right"), Race: Race(rapid.IntRange(0, 4).Draw(t, "race"))}
	case 7:
		return jointFault{Region: n("region"), From: n("from"), To: n("to"), Swaps: n("swaps"),
			Explicit: rapid.Bool().Draw(t, "explicit"), Kill: rapid.Bool().Draw(t, "kill")}
	case 8:
		end := learnerEnd(rapid.IntRange(int(learnerStays), int(learnerDemoted)).Draw(t, "end"))
		return learnerFault{Region: n("region"), On: n("on"), End: end}
	case 9:
		return replaceFault{Region: n("region"), From: n("from"), To: n("to"), Joint: rapid.Bool().Draw(t, "joint")}
	case 10:
		return batchSplit{Region: n("region"), Keys: n("keys"), Right: rapid.Bool().Draw(t, "right")}
	case 11:
		f := pdPartition(anyPDSelector(t), rapid.Bool().Draw(t, "members"), 0)
		f.OneWay = rapid.Bool().Draw(t, "oneway")
		if f.PD == SideBoth || rapid.Bool().Draw(t, "stores") {
			f.Second = Stores(rapid.Uint64Min(1).Draw(t, "mask"))
		}
		return f
	case 12:
		return transferPDFault{To: n("to"), DropRequest: rapid.Bool().Draw(t, "unheard")}
	case 13:
		more := rapid.IntRange(0, 2).Draw(t, "more")
		return bitRotFault{Nodes: anySelector(t, "nodes"), Block: n("block"), Sent: more == 1, Merged: more == 2}
	case 24:
		return evictLeader{anySelector(t, "nodes")}
	case 25:
		return isolatedNewVoter{n("region")}
	case 26:
		after := time.Duration(rapid.IntRange(0, 5000).Draw(t, "after")) * time.Millisecond
		return divergentLog{n("region"), rapid.Uint64().Draw(t, "clients"), after, rapid.Bool().Draw(t, "asks")}
	case 31:
		f := delayMessages{What: target.HeldKind(rapid.IntRange(int(target.HeldLog), int(target.HeldVotes)).Draw(t, "what")), Region: n("region"), On: n("on")}
		if f.What != target.HeldVotes {
			f.Renew = f.What == target.HeldSnapshot && rapid.Bool().Draw(t, "replace-member")
			f.Fault = rapid.SampledFrom([]Fault{Split{Region: n("of")}, TransferLeader{n("of"), n("to")}, Merge{Region: n("of")}}).Draw(t, "change")
		}
		return f
	case 27:
		return Kill{Nodes: anySelector(t, "nodes"), Process: true}
	case 28:
		return adminCommand{What: rapid.StringMatching(`[a-z]+(-[a-z]+)?`).Draw(t, "what"), Nodes: anySelector(t, "nodes")}
	case 32:
		return damageFile{anySelector(t, "nodes"), target.DataFault(rapid.IntRange(int(target.FlipBit), int(target.ZeroBlock)).Draw(t, "how")), n("choice")}
	case 17:
		nodes := anySelector(t, "nodes")
		return rapid.SampledFrom([]Fault{damageFile{Nodes: nodes, How: target.WipeInPlace}, damageFile{Nodes: nodes, How: target.LoseDisk}, Kill{Nodes: nodes, Graceful: true},
			adminCommandAt{"compact", nodes, target.AtElection}, CrashOn{target.OnAdminCommand, nodes, true}}).Draw(t, "of processes")
	case 29:
		return replaceMember{anySelector(t, "nodes")}
	case 30:
		return delayedLeader{late("first"), late("others"), late("heard"), rapid.Uint64Range(1, delayRoundsMax).Draw(t, "times")}
	default:
		return Split{Region: n("region")}
	}
}

func TestFaultTextRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		want := anyEntryFault(t)
		got, err := ParseFault(Text(want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

func TestScheduleTextRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var want Schedule
		for range rapid.IntRange(0, 5).Draw(t, "entries") {
			e := Entry{At: time.Duration(rapid.Int64Range(0, 1e13).Draw(t, "at")), Fault: anyEntryFault(t)}
			if hasDuration(e.Fault) {
				e.For = time.Duration(rapid.Int64Range(1, 1e13).Draw(t, "for"))
			}
			want = append(want, e)
		}
		got, err := ParseSchedule(want.String())
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

func TestFaultText(t *testing.T) {
	t.Parallel()
	rest := Selector{Kind: SelectRest}
	for text, f := range map[string]Fault{
		"partition halves(0x15) pd=in":                                Partition{First: Stores(0x15), Second: rest, PD: SideIn, Clients: SideBoth},
		"partition isolate(store(3)) pd=out":                          Partition{First: Store(3), Second: rest, PD: SideOut, Clients: SideBoth},
		"partition isolate(leader(7))":                                Partition{First: leaderSelector(7), Second: rest, PD: SideBoth, Clients: SideBoth},
		"partition oneway(leader(2)->rest)":                           Partition{First: leaderSelector(2), Second: rest, OneWay: true, PD: SideBoth, Clients: SideBoth},
		"partition oneway(rest->any(1)) clients=0x5":                  Partition{First: rest, Second: Selector{SelectAny, 1}, OneWay: true, PD: SideBoth, Clients: Side{In: 5}},
		"kill store(3)":                                               Kill{Nodes: Store(3)},
		"kill all":                                                    Kill{Nodes: Selector{Kind: SelectAll}},
		"kill pd":                                                     Kill{Nodes: everyPDMember},
		"kill pd leader":                                              Kill{Nodes: Selector{Kind: SelectPDLeader}},
		"kill pd any(2)":                                              Kill{Nodes: pdMemberSelector(2)},
		"pd-partition leader members":                                 pdPartition(Selector{Kind: SelectPDLeader}, true, 0),
		"pd-partition any(1) members stores=0x5 oneway":               Partition{First: pdMemberSelector(1), Second: Stores(5), OneWay: true, PD: SideOut, Clients: SideBoth},
		"pd-partition all stores=0x3":                                 pdPartition(everyPDMember, false, 3),
		"transfer-leader pd to(2)":                                    transferPDFault{To: 2},
		"crash-at crashAfterApply leader(4)":                          crashAt{Point: "crashAfterApply", Nodes: leaderSelector(4)},
		"transfer-leader region(1) to(2)":                             TransferLeader{1, 2},
		"conf-change add region(1) on(2)":                             ConfChange{Kind: AddReplica, Region: 1, To: 2},
		"conf-change remove region(1) from(2)":                        ConfChange{Kind: RemoveReplica, Region: 1, From: 2},
		"conf-change shrink region(1)":                                ConfChange{Kind: ShrinkRegion, Region: 1},
		"conf-change replace region(1) 2->3":                          ConfChange{Kind: ReplaceReplica, Region: 1, From: 2, To: 3},
		"pd-operator-burst orders(9) pick(4294967295)":                pdOperatorBurst{9, 4294967295},
		"wipe store(2)":                                               Wipe{Nodes: Store(2)},
		"wipe pd any(2)":                                              wipePD{pdMemberSelector(2)},
		"decommission pd leader":                                      removePDMembers{Nodes: Selector{Kind: SelectPDLeader}},
		"decommission pd any(2) twice":                                removePDMembers{pdMemberSelector(2), true},
		"wipe any(3) dead":                                            Wipe{Nodes: Selector{Kind: SelectAny, N: 3}, Dead: true},
		"wipe leader(1) blank":                                        Wipe{Nodes: leaderSelector(1), Blank: true},
		"bit-rot store(2) block(9) merged":                            bitRotFault{Nodes: Store(2), Block: 9, Merged: true},
		"bit-rot any(3) block(9) sent":                                bitRotFault{Nodes: Selector{Kind: SelectAny, N: 3}, Block: 9, Sent: true},
		"evict-leader store(2)":                                       evictLeader{Store(2)},
		"deposed-leader newcomer region(3)":                           isolatedNewVoter{3},
		"deposed-leader tail region(3) clients=0x5 after 0.020s":      divergentLog{3, 5, 20 * time.Millisecond, false},
		"deposed-leader tail region(3) clients=0x5 after 0.020s asks": divergentLog{3, 5, 20 * time.Millisecond, true},
		"delay-messages log region(3) on(1): split region(0)":         delayMessages{What: target.HeldLog, Region: 3, On: 1, Fault: Split{}},
		"delay-messages snapshot region(3) on(1): conf-change add region(0) on(2)": delayMessages{What: target.HeldSnapshot, Region: 3, On: 1, Fault: ConfChange{Kind: AddReplica, To: 2}},
		"delay-messages snapshot region(3) on(1) renew: split region(0)":           delayMessages{What: target.HeldSnapshot, Region: 3, On: 1, Renew: true, Fault: Split{}},
		"delay-messages removal region(3) on(1)":                                   delayMessages{What: target.HeldVotes, Region: 3, On: 1},
		"bit-rot any(3) log(99)":                                                   corruptLog{Nodes: Selector{Kind: SelectAny, N: 3}, Record: 99},
		"decommission store(2)":                                                    decommissionFault{Store(2)},
		"decommission leader(3)":                                                   decommissionFault{leaderSelector(3)},
		"partition bridge(0x3) over(4)":                                            shapeFault{Kind: shapeBridge, Mask: 3, Over: 4},
		"partition ring":                                                           shapeFault{Kind: shapeRing},
		"partition flap(leader(2)) times(3)":                                       shapeFault{Kind: shapeFlap, Nodes: leaderSelector(2), Times: 3},
		"partition swizzle(0x1b)":                                                  shapeFault{Kind: shapeSwizzle, Mask: 0x1b},
		"pause leader(3)":                                                          pauseFault{leaderSelector(3)},
		"pause pd leader":                                                          pauseFault{Selector{Kind: SelectPDLeader}},
		"restart rolling all":                                                      restartFault{Rolling: true, Nodes: Selector{Kind: SelectAll}},
		"restart loop leader(1) times(4)":                                          restartFault{Nodes: leaderSelector(1), Times: 4},
		"restart loop leader(1) times(4) late(0.250s)":                             restartFault{Nodes: leaderSelector(1), Times: 4, Late: 250 * time.Millisecond},
		"net store(2) loss(5) duplicate(6) reorder(7) delay(0.080s)":               netFault{Store(2), world.LinkFault{Loss: 5, Duplicate: 6, Reorder: 7, Delay: 80 * time.Millisecond}},
		"net store(2) loss(5) duplicate(6) reorder(7) replay(8) delay(0.000s)":     netFault{Store(2), world.LinkFault{Loss: 5, Duplicate: 6, Reorder: 7, Replay: 8}},
		"disk store(2) slow(0.080s)":                                               diskFault{Store(2), world.DiskFault{Slow: 80 * time.Millisecond}},
		"disk store(1) full":                                                       diskFault{Store(1), world.DiskFault{Full: true}},
		"disk leader(1) low":                                                       diskFault{leaderSelector(1), world.DiskFault{Low: true}},
		"disk store(1) unreadable":                                                 diskFault{Store(1), world.DiskFault{Unreadable: true}},
		"disk pd any(1) stalls":                                                    diskFault{pdMemberSelector(1), world.DiskFault{Stalls: true}},
		"disk leader(2) fails":                                                     diskFault{leaderSelector(2), world.DiskFault{Fails: true}},
		"clock store(2) jump(1.200s)":                                              clockFault{Nodes: Store(2), Jump: 1200 * time.Millisecond},
		"clock pd all speed(50)":                                                   clockFault{Nodes: everyPDMember, Speed: 50},
		"clock all back(3600.000s)":                                                clockFault{Nodes: Selector{Kind: SelectAll}, Back: time.Hour},
		"hold apply follower(3) region(3)":                                         holdApply{Nodes: Selector{SelectFollower, 3}, Region: 3},
		"hold apply held-store everything":                                         holdApply{Nodes: heldStore, AllRegions: true},
		"hold apply all everything":                                                holdApply{Nodes: everyStore, AllRegions: true},
		"hold apply all region(1)":                                                 holdApply{Nodes: everyStore, Region: 1},
		"hold tasks all":                                                           holdTasks{everyStore},
		"kill majority(1) process":                                                 Kill{Nodes: Selector{SelectMajority, 1}, Process: true},
		"admin-command compact leader(0)":                                          adminCommand{"compact", leaderSelector(0)},
		"crash-on rename store(2) process":                                         CrashOn{target.OnRename, Store(2), true},
		"crash-on new-leader all":                                                  CrashOn{target.OnNewLeader, Selector{Kind: SelectAll}, false},
		"replace-member store(2)":                                                  replaceMember{Store(2)},
		"delayed-leader first(0.900s) others(1.500s) heard(4.000s) times(3)":       delayedLeader{900 * time.Millisecond, 1500 * time.Millisecond, 4 * time.Second, 3},
		"split region(9)":                                                          Split{Region: 9},
		"joint region(1) 2->3 swaps(2)":                                            jointFault{Region: 1, From: 2, To: 3, Swaps: 2},
		"joint region(1) 2->3 swaps(1) explicit":                                   jointFault{Region: 1, From: 2, To: 3, Swaps: 1, Explicit: true},
		"joint region(1) 2->3 swaps(1) kill":                                       jointFault{Region: 1, From: 2, To: 3, Swaps: 1, Kill: true},
		"learner region(1) on(2) stays":                                            learnerFault{1, 2, learnerStays},
		"learner region(1) on(2) demoted":                                          learnerFault{1, 2, learnerDemoted},
		"replace region(1) 2->3":                                                   replaceFault{Region: 1, From: 2, To: 3},
		"replace region(1) 2->3 joint":                                             replaceFault{Region: 1, From: 2, To: 3, Joint: true},
		"batch-split region(1) keys(3) left":                                       batchSplit{Region: 1, Keys: 3},
		"batch-split region(1) keys(3) right":                                      batchSplit{Region: 1, Keys: 3, Right: true},
		"merge region(9) left":                                                     Merge{Region: 9},
		"merge into region(9)":                                                     absorbFault{Region: 9},
		"deposed-leader transfer region(4)":                                        deposedLeader{Region: 4, Transfer: true},
		"deposed-leader merge region(4) right":                                     deposedLeader{Region: 4, Merge: true, Right: true},
		"deposed-leader merge region(4) left after 1.200s long":                    deposedLeader{Region: 4, Merge: true, After: 1200 * time.Millisecond, Long: true},
		"deposed-leader merge region(4) left after 1.200s":                         deposedLeader{Region: 4, Merge: true, After: 1200 * time.Millisecond},
		"deposed-leader late(0.700s) region(4) clients=0x1 after 1.200s":           deposedLeader{Region: 4, Late: 700 * time.Millisecond, Clients: 1, After: 1200 * time.Millisecond},
		"deposed-leader restart region(4) clients=0x3 after 1.200s":                deposedLeader{Region: 4, Clients: 3, After: 1200 * time.Millisecond},
		"merge region(9) right":                                                    Merge{Region: 9, Right: true},
		"merge region(9) left racing source":                                       Merge{Region: 9, Race: RaceSource},
	} {
		require.Equal(t, text, Text(f))
		got, err := ParseFault(text)
		require.NoError(t, err)
		require.Equal(t, f, got)
	}
	same, err := ParseFault("  partition  isolate( stores(0x15)) pd=0x0 clients=both ")
	require.NoError(t, err)
	require.Equal(t, "partition halves(0x15) pd=out", Text(same))
}

func TestHandwrittenSchedule(t *testing.T) {
	t.Parallel()
	s, err := ParseSchedule("# drawn by seed 7\n\n+1.25s for 800ms partition isolate(leader(3)) # a comment\r\n +1m split region(0)\n")
	require.NoError(t, err)
	require.Equal(t, "+1.250s for 0.800s partition isolate(leader(3))\n+60.000s split region(0)\n", s.String())
	require.Equal(t, time.Minute, s.Duration())
	s, err = ParseSchedule("# nothing\n")
	require.NoError(t, err)
	require.Empty(t, s)
}

func TestMalformedSchedules(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"1s split region(1)":                          `schedule, line 1, column 1: want a time such as +1.250s, during or then, found "1s split region(1)"`,
		"+1 split region(1)":                          `line 1, column 2: want a time such as 1.250s, found "1 split region(1)"`,
		"+-1s split region(1)":                        `column 2: want a time such as 1.250s, found "-1s split region(1)"`,
		"++1s split region(1)":                        `line 1, column 2: want a time`,
		"+":                                           `column 2: want a time such as 1.250s, found the end of the line`,
		"+99999999999h kill pd":                       `line 1, column 2: want a time`,
		"# x\n+1s for":                                `line 2, column 8: want a time such as 1.250s, found the end of the line`,
		"+1s for 0s kill all":                         `line 1, column 5: duration must be positive`,
		"+1s":                                         `column 4: want for, partition, `,
		"+1s partitoin halves":                        `column 5: unknown fault "partitoin" (did you mean partition?)`,
		"+1s flood halves":                            `column 5: want for, partition, `,
		"+1s kill all":                                `line 1, column 5: kill needs a duration, such as for 0.800s`,
		"+1s for 1s split region(1)":                  `line 1, column 5: split is instantaneous and takes no duration`,
		"+1s for 1s kill":                             `line 1, column 16: want all, store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store, pd, client or holder, found the end of the line`,
		"+1s for 1s kill rest":                        `column 17: want all, store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store, pd, client or holder, found "rest"`,
		"+1s for 1s kill store":                       `line 1, column 22: want "(", found the end of the line`,
		"+1s for 1s kill store(x)":                    `line 1, column 23: want a number in 0..4294967295, found "x)"`,
		"+1s for 1s kill store(4294967296)":           `want a number in 0..4294967295, found "4294967296)"`,
		"+1s for 1s kill store(1":                     `line 1, column 24: want ")", found the end of the line`,
		"+1s for 1s kill store(1) now":                `column 26: want the end of the line, process or graceful, found "now"`,
		"+1s for 1s partition":                        `column 21: want halves, isolate, oneway, bridge, ring, flap, swizzle, store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store, all, client or holder, found the end of the line`,
		"+1s for 1s partition flap(any(1)) times(11)": `column 41: want a number in 1..10, found "11)"`,
		"+1s for 1s partition bridge(0x3)":            `column 33: want over, found the end of the line`,
		"+1s for 1s pause":                            `column 17: want pd, store(ID)`,
		"+1s for 1s pause pd":                         `want all, leader or any(K), found the end of the line`,
		"+1s restart store(1)":                        `column 13: want rolling or loop, found "store(1)"`,
		"+1s restart loop any(1) times(0)":            `column 31: want a number in 1..8, found "0)"`,
		"+1s for 1s net all loss(101)":                `column 25: want a number in 0..100, found "101)"`,
		"+1s for 1s net all loss(1) duplicate(1) reorder(1)":                   `want replay or delay, found the end of the line`,
		"+1s for 1s net all loss(1) duplicate(1) reorder(1) delay(x)":          `column 58: want a time such as 1.250s, found "x)"`,
		"+1s for 1s disk any(1) burns":                                         `want slow, stutters, bursts, degrades, erratic, stalls, fails, keeps-failing, low, full, unreadable or exhausted, found "burns"`,
		"+1s clock any(1)":                                                     `column 17: want jump, back or speed, found the end of the line`,
		"+1s clock any(1) back(0s)":                                            `column 23: want a time in 1ns.., found "0s)"`,
		"+1s admin-command (":                                                  `column 19: want a name, found "("`,
		"+1s admin-command compact":                                            `want store(ID)`,
		"+1s replace-member":                                                   `column 19: want store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store, all or pd, found the end of the line`,
		"+1s for 1s delayed-leader first(1s) others(1s) heard(1s)":             `column 57: want times, found the end of the line`,
		"+1s for 1s delayed-leader first(1s) others(1s) heard(1s) times(21)":   `column 64: want a number in 1..20, found "21)"`,
		"+1s clock any(1) jump(0s)":                                            `column 23: want a time in 1ns.., found "0s)"`,
		"+1s for 1s partition thirds(0x1)":                                     `column 22: want halves, isolate, oneway, bridge, ring, flap, swizzle, store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store, all, client or holder, found "thirds(0x1)"`,
		"+1s for 1s partition halves(15)":                                      `line 1, column 29: want a mask of up to 64 nodes such as 0x15, found "15)"`,
		"+1s for 1s partition halves(0x1ffffffffffffffff)":                     `want a mask of up to 64 nodes`,
		"+1s for 1s partition isolate(rest)":                                   `line 1, column 30: want store(ID)`,
		"+1s for 1s partition oneway(0x1->rest)":                               `line 1, column 29: want store(ID)`,
		"+1s for 1s partition oneway(rest->rest)":                              `column 35: want store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store or all, found "rest)"`,
		"+1s for 1s partition oneway(all)":                                     `line 1, column 32: want "->", found ")"`,
		"+1s for 1s partition isolate(any(1)) pd=left":                         `column 41: want in, out, both or a mask of up to 64 nodes such as 0x15, found "left"`,
		"+1s for 1s partition isolate(any(1)) clients=in pd=in":                `column 49: want the end of the line, found "pd=in"`,
		"+1s for 1s crash-at leader(1)":                                        `want store(ID)`,
		"+1s for 1s crash-at (1)":                                              `column 21: want a name or points, found "(1)"`,
		"+1s for 1s kill pd store(1)":                                          `column 20: want all, leader, any(K) or the end of the line, found "store(1)"`,
		"+1s for 1s crash-at crashAfterApply pd leader":                        `column 37: want store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store or all, found "pd leader"`,
		"+1s for 1s kill pd leader process":                                    `column 27: want the end of the line, found "process"`,
		"+1s for 1s partition isolate(pd leader)":                              `column 30: want store(ID)`,
		"+1s for 1s kill pd any":                                               `column 23: want "(", found the end of the line`,
		"+1s for 1s pd-partition members":                                      `line 1, column 25: want all, leader or any(K), found "members"`,
		"+1s for 1s pd-partition leader":                                       `column 31: want members, stores or from, found the end of the line`,
		"+1s for 1s pd-partition leader oneway":                                `column 32: want members, stores or from, found "oneway"`,
		"+1s for 1s pd-partition leader stores=0x0":                            `column 39: want a mask of up to 64 nodes such as 0x15, found "0x0"`,
		"+1s for 1s pd-partition leader stores=3":                              `want a mask`,
		"+1s transfer-leader pd from(1)":                                       `column 24: want to, found "from(1)"`,
		"+1s transfer-leader region(1)":                                        `column 30: want to, found the end of the line`,
		"+1s conf-change swap region(1)":                                       `line 1, column 17: want add, remove, shrink or replace, found "swap region(1)"`,
		"+1s conf-change add region(1) from(2)":                                `column 31: want on, found "from(2)"`,
		"+1s conf-change replace region(1) 1-2":                                `want "->", found "-2"`,
		"+1s conf-change replace region(1) a":                                  `column 35: want a number in 0..4294967295, found "a"`,
		"+1s joint region(1) 1->2 swaps(1)":                                    `joint needs a duration`,
		"+1s for 1s joint region(1) 1 swaps(1)":                                `want "->", found " swaps(1)"`,
		"+1s for 1s joint region(1) 1->2":                                      `column 32: want swaps, found the end of the line`,
		"+1s for 1s joint region(1) 1->2 swaps(1) kill it":                     `column 47: want the end of the line, found "it"`,
		"+1s learner region(1) on(2) dies":                                     `line 1, column 29: want stays, removed, promoted or demoted, found "dies"`,
		"+1s replace region(1) ->2":                                            `column 23: want a number in 0..4294967295, found "->2"`,
		"+1s for 1s delay-messages mail region(1) on(2)":                       `line 1, column 27: want log, snapshot or removal, found "mail region(1) on(2)"`,
		"+1s for 1s delay-messages log region(1) on(2)":                        `want ":", found the end of the line`,
		"+1s for 1s delay-messages log region(1) on(2) renew: split region(0)": `want ":", found " renew: split region(0)"`,
		"+1s for 1s delay-messages log region(1) on(2): kill matched-store":    `line 1, column 48: kill has a duration: want an instantaneous fault`,
		"+1s delay-messages removal region(1) on(2)":                           `delay-messages needs a duration`,
		"+1s batch-split region(1) left":                                       `column 27: want keys, found "left"`,
		"+1s batch-split region(1) keys(2) up":                                 `want left or right, found "up"`,
	} {
		s, err := ParseSchedule(text)
		require.ErrorContains(t, err, want, text)
		require.Nil(t, s)
	}
	_, err := ParseFault("kill everybody")
	require.ErrorContains(t, err, `fault "kill everybody": column 6: want all, store(ID)`)
}

func FuzzParseSchedule(f *testing.F) {
	f.Add("+1.250s for 0.800s partition isolate(leader(3)) pd=0x5\n# note\n+2s kill pd")
	f.Add(examplePlan)
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParsePlan(text)
		if err != nil {
			return
		}
		again, err := ParsePlan(s.String())
		require.NoError(t, err)
		require.Equal(t, s.String(), again.String())
	})
}

var _ world.Proc = (*fakeProc)(nil)
var _ target.Target = (*fakeTarget)(nil)

// ParseFault parses the output of [Text]. An error gives the column and the expected input.
func ParseFault(text string) (Fault, error) {
	s := &scanner{text: text}
	f, ok := s.fault()
	if !ok {
		return nil, fmt.Errorf("fault %q: %w", text, s.parseError())
	}
	return f, nil
}

// Duration returns the planned time from the start of the schedule to the end of its last fault.
func (s Schedule) Duration() (end time.Duration) {
	for _, e := range s {
		end = max(end, e.end())
	}
	return end
}
