package catalog

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/nemesis/fault"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the list of faults in docs/reference/faults.md")

// TestFaultsPage checks that docs/reference/faults.md matches the families' descriptions.
func TestFaultsPage(t *testing.T) {
	t.Parallel()
	var overview, sections strings.Builder
	overview.WriteString("| variant | effect | built-in store | other servers |\n|-|-|-|-|\n")
	for _, f := range Families {
		sections.WriteString("\n### " + f.Name + "\n")
		for _, v := range f.Variants {
			store, server := supportOf(t, v)
			fmt.Fprintf(&overview, "| [`%s`](#%s) | %s | %s | %s |\n", v.Name, f.Name, v.About, store, server)
			sections.WriteString("\n" + variantIntro(v) + formList(t, v))
		}
	}
	const page = "../../docs/reference/faults.md"
	testutil.CheckSection(t, page, "families", overview.String(), *rewrite)
	testutil.CheckSection(t, page, "conditions", formList(t, Conditions), *rewrite)
	testutil.CheckSection(t, page, "forms", sections.String(), *rewrite)
}

// Two values of serverNeeds that name no requirement.
const (
	// always marks a capability that every server has.
	always = "always"
	// storeOnly marks a capability that only the built-in store has.
	storeOnly = "store only"
)

// replacement is what a server needs for the replacement of a member.
const replacement = "a `remove` operation"

// replicaChanges is what a server needs for conf changes.
const replicaChanges = "the operations `add-replica` and `remove-replica`"

// serverNeeds maps the description of each capability to what a server needs to have it.
func serverNeeds() map[string]string {
	needs := map[string]string{
		fault.NeedLeader.String():       "the key `leader`",
		NeedTransfers.String():          "a `transfer` operation",
		needAdminCommands.String():      "a `maintenance` operation",
		needMemberReplacements.String(): replacement,
		fault.NeedRegions.String():      "the key `shards`",
		needMembers.String():            replicaChanges,
		needReplicaMoves.String():       replicaChanges + ", or a `move` of one call",
		needSplits.String():             "a `split` operation",
		needJointMembers.String():       "the operations `add-learner`, `change-voters` and `leave-joint`",
		needBatchSplits.String():        "a `batch-split` operation",
		needMerges.String():             "a `merge` operation",
		needMoves.String():              "a `move` operation",
		needResizes.String():            "the key `spares`",
		fault.NeedPD.String():           "a coordinator under `services`",
		needPDMembers.String():          "its keys `leader` and `transfer`",
		fault.NeedFailpoints.String():   "failpoints",
		needReconfigurations.String():   "a `changeable` setting",
		needUpgrades.String():           "`-upgrade-to`",
		NeedRollbacks.String():          "the key `rollback`",
		NeedManyRuns.String():           "simulated time",
		needGoroutinePauses.String():    "simulated time",
		needRandomPauses.String():       "simulated time",
		needFileDamage.String():         "file patterns under `tolerates`",
		needNodeWipes.String():          "`wipe` under `tolerates`, or " + replacement,
	}
	for _, c := range []fault.Requirement{
		needLinks, needLinkQuality, needLatencies, needLinkDelays, needPauses, needDisks, needStorage, needStates,
		fault.NeedProcesses, needTargetedCrashes, needWallClock, needClockJumps, needClientFaults,
		NeedSlowdowns, needHeldConnections, needFileErrors,
	} {
		needs[c.String()] = always
	}
	for _, c := range []fault.Requirement{
		needClocks, needStoppedClocks, needHeldMessages, needDecommissions, needHealth,
		needDiskDamage, needPDFaults, needPDOperators, needOtherClusters, fault.NeedClientCalls, needDisasters,
		needDelayPatterns,
		needHeldWork, needWorkCosts,
		NeedInterception, needDroppedMessages, needGarbledMessages,
	} {
		needs[c.String()] = storeOnly
	}
	return needs
}

// support describes which systems have a set of capabilities.
type support struct {
	// store is set if the simulated built-in store has them.
	store bool
	// servers is set if another server can have them.
	servers bool
	// needs lists what such a server must provide.
	needs []string
}

// supportFor returns the systems that have all the given capabilities.
func supportFor(t *testing.T, capabilities []fault.Requirement) support {
	s := support{store: fault.Variant{Needs: capabilities}.MissingCapability(fault.Options{}) == "", servers: true}
	for _, c := range capabilities {
		need, listed := serverNeeds()[c.String()]
		require.True(t, listed, "add the capability %q to serverNeeds", c)
		if need == storeOnly {
			s.servers = false
		} else if need != always && !slices.Contains(s.needs, need) {
			s.needs = append(s.needs, need)
		}
	}
	return s
}

// formSupport returns the systems that support one form of a variant.
func formSupport(t *testing.T, m fault.Form) support {
	s := supportFor(t, slices.Concat(m.Variant.Needs, m.Needs))
	// These requirements follow from the fields of a fault, and are not declared with its form.
	switch {
	case strings.HasPrefix(m.Text, "error-at"):
		s.servers = false // only the store's failpoints have the names that these faults select
	case strings.Contains(m.Text, " rare("):
		s.store = false
	case m.Text == "wipe {Nodes} in-place":
		s.needs = []string{"`wipe` under `tolerates`"}
	case m.Text == "wipe {Nodes} replace":
		s.needs = []string{replacement}
	}
	return s
}

// supportOf returns a variant's cells in the overview: whether the simulated store supports it, and
// what another server needs for the first form that it can have.
func supportOf(t *testing.T, v fault.Variant) (store, server string) {
	store = "no"
	if v.MissingCapability(fault.Options{}) == "" {
		store = "yes"
	}
	for _, m := range v.Forms {
		s := formSupport(t, m)
		switch {
		case !s.servers:
		case len(s.needs) == 0:
			return store, "yes"
		default:
			return store, "with " + strings.Join(s.needs, " and ")
		}
	}
	return store, "no"
}

// variantIntro returns the line that precedes the forms of a variant.
func variantIntro(v fault.Variant) string {
	intro := "**`" + v.Name + "`**"
	switch {
	case len(v.Forms) == 0:
		intro += " has no forms, because only [steps](#steps) inject it."
	case v.StoresMin > 1 && v.AnyStores.SupportedBy == nil:
		intro += fmt.Sprintf(" (%d+ nodes)", v.StoresMin)
	}
	return intro + "\n"
}

// formList returns the list of a variant's forms, after a blank line.
func formList(t *testing.T, v fault.Variant) (section string) {
	if len(v.Forms) > 0 {
		section = "\n"
	}
	for _, m := range v.Forms {
		section += "- `" + m.Syntax() + "`\\\n"
		section += testutil.Wrap(testutil.Sentence(m.About)+formNote(t, v, m), "  ")
	}
	return section
}

// formNote returns the sentences about a form's requirements, as far as its variant's row in the
// overview does not state them.
func formNote(t *testing.T, v fault.Variant, m fault.Form) (note string) {
	store, server := supportOf(t, v)
	s := formSupport(t, m)
	if !s.servers && server != "no" {
		return " *Store only.*"
	}
	if !s.store && store != "no" {
		note = " *Processes only.*"
	}
	common := commonNeeds(t, v)
	further := slices.DeleteFunc(slices.Clone(s.needs), func(need string) bool { return slices.Contains(common, need) })
	switch {
	case !s.servers || len(further) == 0:
		return note
	case len(s.needs)-len(further) == len(common):
		return note + " *Also needs " + strings.Join(further, " and ") + ".*"
	}
	return note + " *Instead needs " + strings.Join(s.needs, " and ") + ".*"
}

// commonNeeds returns what a server needs for the first form of a variant that it can have.
func commonNeeds(t *testing.T, v fault.Variant) []string {
	for _, m := range v.Forms {
		if s := formSupport(t, m); s.servers {
			return s.needs
		}
	}
	return nil
}
