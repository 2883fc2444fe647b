package nemesis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/catalog"
	"ordeal/world"
)

func TestHandwrittenSchedule(t *testing.T) {
	t.Parallel()
	s, err := ParseSchedule("# drawn by seed 7\n\n+1.25s for 800ms partition isolate(leader(3)) # a comment\r\n +1m split region(0)\n")
	require.NoError(t, err)
	require.Equal(t, "+1.250s for 0.800s partition isolate(leader(3))\n+60.000s split region(0)\n", s.String())
	require.Equal(t, time.Minute, lengthOf(s))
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
	_, err := EntryOf(world.FaultRecord{Fault: "kill everybody"}, 0)
	require.ErrorContains(t, err, `column 6: want all, store(ID)`)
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

func TestMalformedConditions(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"+1s for 1s delay-at crashX all":                          `want by, found the end of the line`,
		"+1s for 1s delay-at crashX all by 0s":                    `line 1, column 35: want a time in 1ns..10s`,
		"+1s for 1s kill matched-store":                           `want all, store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store, pd, client or holder, found "matched-store"`,
		"+1s for 1s when merging within 2s: kill here":            `want all, matched-store, matched-peer, its-leader, other-leader, store(ID)`,
		"+1s when merging within 2s: kill matched-store":          `line 1, column 5: kill needs a duration`,
		"+1s for 1s when merging within 2s: split region(0)":      `split is instantaneous and takes no duration`,
		"+1s when within 2s: split region(0)":                     `line 1, column 10: want a state name, or "at" followed by a failpoint name, found "within`,
		"+1s when at within 2s: split region(0)":                  `line 1, column 13: want a state name, or "at" followed by a failpoint name, found "within`,
		"+1s when at a-b within 2s: split region(0)":              `line 1, column 13: want a state name, or`,
		"+1s when merging: split region(0)":                       `want region, then, after, until or within, found ": split`,
		"+1s when merging within : split region(0)":               `want a time in 1ns..1h0m0s, found ": split`,
		"+1s when merging within 0s: split region(0)":             `want a time in 1ns..1h0m0s`,
		"+1s when merging within 2s split region(0)":              `want ":", found " split`,
		"+1s when a within 2s: when b within 2s: split region(0)": `"when" faults cannot be nested`,
	} {
		s, err := ParseSchedule(text)
		require.ErrorContains(t, err, want, text)
		require.Nil(t, s)
	}
}

func TestTextOfWrittenForms(t *testing.T) {
	t.Parallel()
	const text = `+0.000s for 1.000s pause-goroutine all in mvcc.(*store).Compact before lock by 0.060s odds(2)
+0.000s for 1.000s pause-goroutine store(2) in main.syncPath under main.snapshot before file-change by 0.001s
+0.020s await goroutine-paused on store(2) within 6.000s
+0.020s await merging within 2.000s
`
	s, err := ParseSchedule(text)
	require.NoError(t, err)
	require.Equal(t, text, s.String())
	require.Equal(t, "a pause of 1ms in main.syncPath, called by main.snapshot, before changing a file",
		s[1].Fault.(catalog.PauseGoroutine).GoroutinePause.String())

	_, err = ParseSchedule("+0s for 1s pause-goroutine all in snapshot before lock by 1s")
	require.ErrorContains(t, err, "want a function such as main.snapshot")
	_, err = ParseSchedule("+0s when merging within 1s: await merging within 1s")
	require.ErrorContains(t, err, "cannot be nested")
}

// lengthOf returns the planned time from the start of the schedule to the end of its last fault.
func lengthOf(s Schedule) (end time.Duration) {
	for _, e := range s {
		end = max(end, e.End())
	}
	return end
}
