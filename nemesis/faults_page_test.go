package nemesis

import (
	"flag"
	"fmt"
	"reflect"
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
	overview.WriteString("| family | effect | built-in store | other servers |\n|-|-|-|-|\n")
	for _, f := range allFamilies {
		store, server := supportOf(t, f)
		fmt.Fprintf(&overview, "| [`%s`](#%[1]s) | %s | %s | %s |\n", f.Name, f.About, store, server)
		sections.WriteString("\n" + familySection(t, f))
	}
	testutil.CheckSection(t, "../docs/reference/faults.md", "families", overview.String()+sections.String(), *rewrite)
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
		fileDamage.needs[0].String():    "file patterns under `tolerates`",
		nodeWipes.needs[0].String():     "`wipe` under `tolerates`, or " + replacement,
	}
	for _, c := range []requirement{
		needLinks, needLinkQuality, needLatencies, needLinkDelays, needPauses, needDisks, needStorage, needStates,
		needProcesses, needTargetedCrashes, needWallClock, needClockJumps, needClientFaults,
	} {
		needs[c.String()] = always
	}
	for _, c := range []requirement{
		needClocks, needHeldMessages, needDecommissions, needHealth,
		needDiskDamage, needPDFaults, needPDOperators, needOtherClusters, needClientCalls, needDisasters,
		needFileErrors, needDelayPatterns,
		needHeldWork,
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

// formSupport returns the systems that support one form of a family.
func formSupport(t *testing.T, m form) support {
	s := supportFor(t, slices.Concat(m.family.needs, m.needs))
	// These requirements follow from the fields of a fault, and are not declared with its form.
	switch {
	case strings.HasPrefix(m.text, "error-at"), strings.HasPrefix(m.text, "snapshot-crash"):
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

// supportOf returns a family's cells in the overview: whether the simulated store supports it, and
// what another server needs for the first form that it can have.
func supportOf(t *testing.T, f Family) (store, server string) {
	store = "no"
	if !f.hasEntries() || formSupport(t, f.forms[0]).store {
		store = "yes"
	}
	for _, m := range f.forms {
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

// familySection returns the section that lists the forms of a family.
func familySection(t *testing.T, f Family) string {
	intro := testutil.Sentence(f.About)
	switch store, server := supportOf(t, f); {
	case server == "no":
		intro += " Only the built-in store has this family."
	case store == "no":
		intro += " Only servers that run as processes have this family."
	}
	if f.storesMin > 1 && f.anyStores.supportedBy == nil {
		intro += fmt.Sprintf(" It needs at least %d nodes.", f.storesMin)
		if len(f.variants) > 0 {
			intro += " The forms for clients need only one."
		}
	}

	if !f.hasEntries() {
		intro += " It has no entries in a schedule: only [steps](steps.md) inject it."
	}

	section := "### " + f.Name + "\n\n" + testutil.Wrap(intro, "") + "\n"
	for _, m := range f.forms {
		section += "- `" + usage(reflect.TypeOf(m.prototype), m.parts) + "`\\\n"
		section += testutil.Wrap(testutil.Sentence(m.about)+formNote(t, f, m), "  ")
	}
	return section
}

// formNote returns the sentences about a form's requirements, as far as its family's introduction
// does not state them.
func formNote(t *testing.T, f Family, m form) (note string) {
	store, server := supportOf(t, f)
	s := formSupport(t, m)
	if !s.servers && server != "no" {
		return " *Built-in store only.*"
	}
	if !s.store && store != "no" {
		note = " *Processes only.*"
	}
	if s.servers && len(s.needs) > 0 {
		note += " *A server needs " + strings.Join(s.needs, " and ") + ".*"
	}
	return note
}

// usage formats a form's syntax for the documentation.
func usage(of reflect.Type, parts []formToken) (text string) {
	for _, p := range parts {
		switch {
		case p.group != nil:
			text += "[" + usage(of, p.group) + "]"
		case p.field == nil:
			text += p.text
		default:
			text += placeholder(of, p)
		}
	}
	return text
}
