package nemesis

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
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
	const page = "../docs/reference/faults.md"
	testutil.CheckSection(t, page, "families", overview.String(), *rewrite)
	testutil.CheckSection(t, page, "conditions", formList(t, conditions), *rewrite)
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
		needLeader.String():             "the key `leader`",
		needTransfers.String():          "a `transfer` operation",
		needAdminCommands.String():      "a `maintenance` operation",
		needMemberReplacements.String(): replacement,
		needRegions.String():            "the key `shards`",
		needMembers.String():            replicaChanges,
		needReplicaMoves.String():       replicaChanges + ", or a `move` of one call",
		needSplits.String():             "a `split` operation",
		needJointMembers.String():       "the operations `add-learner`, `change-voters` and `leave-joint`",
		needBatchSplits.String():        "a `batch-split` operation",
		needMerges.String():             "a `merge` operation",
		needMoves.String():              "a `move` operation",
		needResizes.String():            "the key `spares`",
		needPD.String():                 "a coordinator under `services`",
		needPDMembers.String():          "its keys `leader` and `transfer`",
		needFailpoints.String():         "failpoints",
		needReconfigurations.String():   "a `changeable` setting",
		needUpgrades.String():           "`-upgrade-to`",
		needRollbacks.String():          "the key `rollback`",
		needManyRuns.String():           "simulated time",
		needGoroutinePauses.String():    "simulated time",
		needRandomPauses.String():       "simulated time",
		needFileDamage.String():         "file patterns under `tolerates`",
		needNodeWipes.String():          "`wipe` under `tolerates`, or " + replacement,
	}
	for _, c := range []requirement{
		needLinks, needLinkQuality, needLatencies, needLinkDelays, needPauses, needDisks, needStorage, needStates,
		needProcesses, needTargetedCrashes, needWallClock, needClockJumps, needClientFaults,
		needSlowdowns, needHeldConnections, needFileErrors,
	} {
		needs[c.String()] = always
	}
	for _, c := range []requirement{
		needClocks, needStoppedClocks, needHeldMessages, needDecommissions, needHealth,
		needDiskDamage, needPDFaults, needPDOperators, needOtherClusters, needClientCalls, needDisasters,
		needDelayPatterns,
		needHeldWork, needWorkCosts,
		needInterception, needDroppedMessages, needGarbledMessages,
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
func supportFor(t *testing.T, capabilities []requirement) support {
	s := support{store: Options{}.missingCapability(capabilities) == "", servers: true}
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
func formSupport(t *testing.T, m form) support {
	s := supportFor(t, slices.Concat(m.variant.needs, m.needs))
	// These requirements follow from the fields of a fault, and are not declared with its form.
	switch {
	case strings.HasPrefix(m.text, "error-at"):
		s.servers = false // only the store's failpoints have the names that these faults select
	case strings.Contains(m.text, " rare("):
		s.store = false
	case m.text == "wipe {Nodes} in-place":
		s.needs = []string{"`wipe` under `tolerates`"}
	case m.text == "wipe {Nodes} replace":
		s.needs = []string{replacement}
	}
	return s
}

// supportOf returns a variant's cells in the overview: whether the simulated store supports it, and
// what another server needs for the first form that it can have.
func supportOf(t *testing.T, v Variant) (store, server string) {
	store = "no"
	if v.missingCapability(Options{}) == "" {
		store = "yes"
	}
	for _, m := range v.forms {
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
func variantIntro(v Variant) string {
	intro := "**`" + v.Name + "`**"
	switch {
	case len(v.forms) == 0:
		intro += " has no forms, because only [steps](#steps) inject it."
	case v.storesMin > 1 && v.anyStores.supportedBy == nil:
		intro += fmt.Sprintf(" (%d+ nodes)", v.storesMin)
	}
	return intro + "\n"
}

// formList returns the list of a variant's forms, after a blank line.
func formList(t *testing.T, v Variant) (section string) {
	if len(v.forms) > 0 {
		section = "\n"
	}
	for _, m := range v.forms {
		section += "- `" + m.Syntax() + "`\\\n"
		section += testutil.Wrap(testutil.Sentence(m.about)+formNote(t, v, m), "  ")
	}
	return section
}

// formNote returns the sentences about a form's requirements, as far as its variant's row in the
// overview does not state them.
func formNote(t *testing.T, v Variant, m form) (note string) {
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
func commonNeeds(t *testing.T, v Variant) []string {
	for _, m := range v.forms {
		if s := formSupport(t, m); s.servers {
			return s.needs
		}
	}
	return nil
}
