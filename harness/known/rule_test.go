package known

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

func TestVersionsOfRules(t *testing.T) {
	t.Parallel()
	for item, c := range map[string]struct{ in, out []string }{
		"v1.2.3..v1.2.10": {
			in:  []string{"v1.2.3", "1.2.9", "v1.2.10"},
			out: []string{"v1.2.2", "v1.2.11", "v1.3.0", "v1.2.5-RC.1", "v1.2.5-2-gabcdef0", "v1.2.5-dirty", "abc", ""},
		},
		"..v3.7":      {in: []string{"v0.0.1", "v3.7.0"}, out: []string{"v3.7.1", "main"}},
		"15.2..":      {in: []string{"15.18", "16.0"}, out: []string{"15.1"}},
		"v1.2.3":      {in: []string{"v1.2.3", "1.2.3"}, out: []string{"v1.2.4", "v1.2.3-dirty", ""}},
		"v2.0.0-RC.1": {in: []string{"v2.0.0-RC.1"}, out: []string{"v2.0.0", "v2.0.0-RC.2"}},
	} {
		require.NoError(t, checkVersions(item))
		for _, version := range c.in {
			require.True(t, includesVersion(item, version), "%s in %s", version, item)
		}
		for _, version := range c.out {
			require.False(t, includesVersion(item, version), "%s in %s", version, item)
		}
	}
}

func TestInvalidRules(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                 "missing check, crash or message",
		"(":                                "missing closing )",
		"{fault: partition}":               "missing check, crash or message",
		"{check: a, during: kill}":         `unknown key "during" (valid: name, link, versions, check, crash,`,
		"{check: a, check: b}":             "duplicate key",
		"{check: a, log: }":                "empty value of log",
		"{check: a, versions: []}":         "empty value of versions",
		"{check: a, log: [b, c]}":          "value of log",
		"{check: a, log: '('}":             "missing closing )",
		"{check: a, versions: '<v1.2'}":    "invalid versions",
		"{check: a, versions: v1.2..main}": "invalid versions",
		"{check: a, versions: v1.3..v1.2}": "the range is empty",
		"{check: a":                        "yaml",
	} {
		_, err := ParseRule(text)
		require.ErrorContains(t, err, want, text)
		require.ErrorContains(t, err, ruleExample, "the error shows the form")
	}
	_, err := ParseRule(ruleExample)
	require.NoError(t, err)
}

func TestRulesSurvivePrinting(t *testing.T) {
	t.Parallel()
	r := Rule{
		Name:              `bbolt's "Bucket": nil`,
		Versions:          List{"15.10"},
		Check:             List{"a, b", "true"},
		Crash:             List{"store/apply.go:apply"},
		Message:           `^a\d+ is [xy]{2}, and then goes on for much longer than a line of YAML usually does #1`,
		Setting:           map[string]List{"sync": {"2s"}, "size": {"1", "2"}},
		Log:               "retry",
		LogRepeats:        20,
		MajorityLostPower: true,
	}
	require.NotContains(t, r.String(), "\n")
	parsed, err := ParseRule(r.String())
	require.NoError(t, err)
	require.Equal(t, r, parsed)
}

// TestEachFieldOfARuleMustMatch gives each field a value that matches a violation, and one that does not.
func TestEachFieldOfARuleMustMatch(t *testing.T) {
	t.Parallel()
	o := Circumstances{
		Violation: checker.Violation{
			Check:    "panic in store/apply.go:apply",
			Message:  "index out of range",
			Workload: "set",
			Ops:      []checker.Op{{Err: "refused"}, {}},
		},
		Name:       "crash",
		Version:    "v1.2.0",
		Settings:   map[string]string{"sync": "2s"},
		Operations: []string{"purge"},
		DataNodes:  3,
		Faults:     []world.FaultRecord{{Lost: world.UnsyncedWrites, Nodes: []world.NodeID{1}}},
		Log:        func(world.NodeID, world.Time, world.Time) []string { return []string{"compacting"} },
	}
	for matching, other := range map[string]string{
		"check: CRASH":                                    "check: cras",
		"check: panic in store/apply.go:apply":            "check: panic",
		"crash: apply":                                    "crash: ply",
		"crash: apply.go:apply":                           "crash: ply.go:apply",
		"message: ^index":                                 "message: ^range",
		"check: crash, versions: v1.2":                    "check: crash, versions: v1.3",
		"check: crash, workload: [bank, set]":             "check: crash, workload: bank",
		"check: crash, error: refused":                    "check: crash, error: ^$",
		"check: crash, fault: none":                       "check: crash, fault: kill",
		"check: crash, operation: purge":                  "check: crash, operation: create",
		"check: crash, setting: {sync: 2s}":               "check: crash, setting: {sync: 1s}",
		"check: crash":                                    "check: crash, majority_lost_power: true",
		"check: crash, log_before_power_loss: compacting": "check: crash, log_before_power_loss: flushing",
	} {
		for text, want := range map[string]bool{matching: true, other: false} {
			r, err := ParseRule("{" + text + "}")
			require.NoError(t, err)
			require.Equal(t, want, r.Matches(o), text)
		}
	}
	require.False(t, Rule{Setting: map[string]List{"absent": {""}}}.Matches(o))
	require.False(t, Rule{Pattern: documentedWord}.Matches(o))
	require.False(t, Rule{Crash: List{"apply"}}.Matches(Circumstances{Violation: checker.Violation{Check: "apply"}}))

	require.False(t, Rule{MajorityLostPower: true}.Matches(o))
	o.NonVoters = []world.NodeID{8, 9}
	require.True(t, Rule{MajorityLostPower: true}.Matches(o), "one voter is left")

	o.DataNodes, o.NonVoters = 1, nil
	o.Faults = append(o.Faults, world.FaultRecord{Fault: "net loss"})
	require.True(t, Rule{MajorityLostPower: true, Fault: "loss"}.Matches(o), "a fault without nodes concerns all")
}

func TestEarlierFaultMustHaveTakenEffectBefore(t *testing.T) {
	t.Parallel()
	hold := world.FaultRecord{
		Fault:      "hold-goroutine all in rare code pick(3)",
		Evidence:   "n1 held in main.term < main.lead",
		Nodes:      []world.NodeID{1},
		AtS:        1,
		HealS:      2,
		TookEffect: true,
	}
	c := Circumstances{Seen: 60 * hold.From(), Faults: []world.FaultRecord{hold}}
	rule := Rule{EarlierFault: `held in .*main\.lead`}
	require.True(t, rule.Matches(c))
	require.True(t, Rule{EarlierFault: "^hold-goroutine"}.Matches(c))
	require.False(t, Rule{EarlierFault: `main\.follow`}.Matches(c))

	failed := c
	failed.Faults = []world.FaultRecord{{Fault: "transfer-leader", AtS: 1, HealS: 1, Unknown: true}}
	require.True(t, Rule{EarlierFault: "transfer"}.Matches(failed), "a failed request may have done damage")

	elsewhere := c
	elsewhere.Bystanders = hold.Nodes
	require.True(t, rule.Matches(elsewhere), "damage spreads")

	before := c
	before.Seen = hold.From() / 2
	require.False(t, rule.Matches(before))

	c.Faults[0].TookEffect = false
	require.False(t, rule.Matches(c))
}

func TestLogRepeatsCountsMatchingLines(t *testing.T) {
	t.Parallel()
	c := Circumstances{
		Nodes: []world.NodeID{1},
		Log:   func(world.NodeID, world.Time, world.Time) []string { return []string{"retry", "other", "retry"} },
	}
	require.True(t, Rule{Log: "retry", LogRepeats: 2}.Matches(c))
	require.False(t, Rule{Log: "retry", LogRepeats: 3}.Matches(c))

	_, err := ParseRule("{check: a, log_repeats: 2}")
	require.ErrorContains(t, err, "needs log")
}

func TestOutageAfterItsFaultMatchesNoRule(t *testing.T) {
	t.Parallel()
	down := world.Impairment{Kind: world.NodeDown, Node: 1, FromS: 1, ToS: 60}
	wipe := world.FaultRecord{Fault: "wipe store(1) replace", AtS: 1, HealS: 2, Impairments: []world.Impairment{down}}
	c := Circumstances{Violation: checker.Violation{At: down.To()}, Faults: []world.FaultRecord{wipe}}
	require.False(t, Rule{Fault: "none|wipe"}.Matches(c))
	c.At *= 2
	require.True(t, Rule{Fault: "none"}.Matches(c))
}

func TestEdgesOfVersions(t *testing.T) {
	t.Parallel()
	for _, item := range []string{"", "..", "main..v1.2", "v1.2..main", "v1.x"} {
		require.Error(t, checkVersions(item), item)
	}
	require.True(t, includesVersion("..v0.1", "v0.0.0"))
	require.False(t, includesVersion("..v0.1", "..v0.1"))
}

// TestWhichRecordsExcuseAFailure checks a failure at second 5, during a record from second 1 to 9.
func TestWhichRecordsExcuseAFailure(t *testing.T) {
	t.Parallel()
	restart := func(from, to float64) world.FaultRecord {
		down := world.Impairment{Kind: world.NodeDown, Node: 1, FromS: from, ToS: to}
		return world.FaultRecord{Kind: "restart", Fault: "restart all", Impairments: []world.Impairment{down}}
	}
	for name, test := range map[string]struct {
		record world.FaultRecord
		want   []string
	}{
		"node is down":       {record: restart(4, 6), want: []string{"restart all"}},
		"node has recovered": {record: restart(1, 2)},
		"request of a step":  {record: world.FaultRecord{Kind: "split", Description: "splits region 7"}},
		"no fault":           {record: world.FaultRecord{Description: "waits"}, want: []string{noFaultWord}},
	} {
		test.record.AtS, test.record.HealS = 1, 9
		c := Circumstances{Seen: world.Time(5 * time.Second), Faults: []world.FaultRecord{test.record}}
		c.At = c.Seen
		require.Equal(t, test.want, c.activeFaults(), name)
		_, evidence := c.RecentFaults(time.Minute)
		require.Equal(t, test.record.HasSource(), evidence != "", name)
	}
}
