package fault

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// Traits is a bit set of the resources that a fault occupies while it lasts, and of its
// requirements.
type Traits uint32

const (
	// TakesLinks marks a fault that cuts links.
	TakesLinks Traits = 1 << iota
	// TakesStore marks a fault during which one store is down.
	TakesStore
	// TakesStores marks a fault during which all stores are down.
	TakesStores
	// TakesPoint marks a fault that arms a failpoint. One store may go down.
	TakesPoint
	// TakesDisk marks a fault of a disk. A node that exits stays down until the fault is healed.
	TakesDisk
	// TakesAll marks a fault that requires a healthy system.
	TakesAll
	// OutlastsTimeouts marks a fault that must last until nodes time out.
	OutlastsTimeouts
	// NeedsSpareStore marks a fault that may have no effect if every store holds every region.
	NeedsSpareStore
	// LosesReplicas marks a fault that destroys data of a store. It is skipped until the replicas that
	// the previous one destroyed have been replaced.
	LosesReplicas
	// ChangesReplicas marks a fault that may remove or damage a replica. Such faults wait for each other.
	ChangesReplicas
	// AlwaysEffective marks a fault that takes effect in any state of the cluster.
	AlwaysEffective
	// OnlyRequests marks a fault that merely sends requests unless it records an effect, as does any
	// variant with a Change. Any other fault that records none counts as a disturbance of the nodes that
	// it has chosen, or of all.
	OnlyRequests
	// HitsClients marks a fault that disturbs clients, and no server.
	HitsClients
	// WaitsWithinDuration marks a fault whose wait for an opportunity is a part of its duration.
	WaitsWithinDuration
	// Instantaneous marks a form without a duration, in a variant whose other forms last.
	Instantaneous
	// StandsAlone marks a fault that cannot be nested in another.
	StandsAlone
)

// Variant is the smallest kind of fault that can be selected. Generated schedules choose among
// variants, so a variant is equally frequent whichever family it belongs to.
type Variant struct {
	// Name is FAMILY/VARIANT, such as "conf-change/joint". The only variant of a family has the name
	// of that family.
	Name string
	// About is a one-line description.
	About string
	// Change is the kind of change that the variant's faults request, or "" if they request none.
	// Summaries count such a fault as that change, and show which other faults have met it.
	Change world.ChangeKind
	// Weight is the variant's relative frequency, before the per-seed skew. Zero means 1. A variant
	// that sets another weight must give the reason.
	Weight float64

	// Busy is the mean time for which injecting and healing one fault blocks the runner, as measured on
	// the simulated store. It is 0 if neither waits for the system. The generator allows for it.
	Busy time.Duration
	// Needs lists the capabilities that all faults of the variant require.
	Needs []Requirement
	// Forms lists the syntactic forms of the variant's faults. It is empty if only steps inject
	// them.
	Forms []Form
	// StoresMin is the minimum number of stores for the variant to have any effect.
	StoresMin int
	// AnyStores, if set, is a capability with which StoresMin does not apply.
	AnyStores Requirement
	// Precondition, if set, reports whether the variant's other requirements are met.
	Precondition func(Options) bool
	// PreconditionText completes the sentence "NAME needs ..." for a failed precondition.
	PreconditionText string
	// Traits holds the traits that all forms share. A form may add more.
	Traits Traits
	// Generate returns a random fault. The generator retries if the target does not support it, and
	// chooses its start time and duration. It is nil if the variant takes no part in episodes.
	Generate func(*Dice) Fault
	// Cause describes the faults that bring about the condition that the given fault waits for, as
	// TriggerState.By does. It returns "" if there are none.
	Cause func(*Dice, Fault) string
	// Lasts is set if the faults have a duration, at whose end their effects are undone. The effects of
	// any other fault are undone when its Inject returns.
	Lasts bool
}

// Register fills these variables during the initialization of package catalog.
var (
	// allForms lists the forms of all variants, in the order in which the parser tries them.
	allForms []*Form
	// formsOf maps each type of fault to its forms, in the order in which FormOf tries them.
	formsOf = map[reflect.Type][]*Form{}
)

// Register lets the variant's faults be printed and parsed. Package catalog calls it for each variant in its
// list of families. It panics if a form names a field that its prototype lacks.
func (v *Variant) Register() {
	for i := range v.Forms {
		m := &v.Forms[i]
		of := reflect.TypeOf(m.Prototype)
		m.Variant = v
		m.parts = tokenizeForm(m.Text, of)
		allForms = append(allForms, m)
		formsOf[of] = append(formsOf[of], m)
	}
}

// VariantOf returns the name of a fault's variant, which a condition does not change.
func VariantOf(f Fault) string { return FormOf(UnwrapWhen(f)).Variant.Name }

// FamilyOf returns the family in the name of a variant.
func FamilyOf(variant string) string {
	family, _, _ := strings.Cut(variant, "/")
	return family
}

// Unavailable returns the reason why no fault of the variant can be generated for such a cluster, or ""
// if some can. The reason completes a sentence that begins with the variant's name.
func (v Variant) Unavailable(stores int, o Options) string {
	if why := v.MissingCapability(o); why != "" {
		return "is " + why
	}
	if stores < v.StoresMin && (v.AnyStores.SupportedBy == nil || !o.Supports(v.AnyStores)) {
		return fmt.Sprintf("needs %s, but the cluster has %d", phrase.Plural(v.StoresMin, "store"), stores)
	}
	if v.Precondition != nil && !v.Precondition(o) {
		return "needs " + v.PreconditionText
	}
	return ""
}

// MissingCapability describes what the target lacks for the variant's first form. It returns "" if the
// target supports any form.
func (v Variant) MissingCapability(o Options) string {
	if why := o.missingCapability(v.Needs); why != "" {
		return why
	}
	isSupported := func(m Form) bool { return o.missingCapability(m.Needs) == "" }
	if len(v.Forms) == 0 || slices.ContainsFunc(v.Forms, isSupported) {
		return ""
	}
	return o.missingCapability(v.Forms[0].Needs)
}

// IsGenerated reports whether the variant generates single faults of nodes.
func (v Variant) IsGenerated() bool { return v.Generate != nil }

// NeedsPD reports whether the variant's faults are those of PD.
func (v Variant) NeedsPD() bool {
	return slices.ContainsFunc(v.Needs, func(r Requirement) bool { return r.Description == NeedPD.Description })
}

// TraitsOf returns the resources and requirements of a fault. A conditional fault may occupy them
// at any time while it waits.
func TraitsOf(f Fault) Traits {
	m := FormOf(f)
	all := m.Variant.Traits | m.Traits
	if w, waits := f.(When); waits {
		all |= TraitsOf(w.Fault) &^ (TakesStores | OutlastsTimeouts | AlwaysEffective)
	}
	return all
}

// HasDuration reports whether a fault has a duration, after which it is healed.
func HasDuration(f Fault) bool {
	m := FormOf(UnwrapWhen(f))
	return m.Variant.Lasts && m.Traits&Instantaneous == 0
}

// ArmsFailpoint reports whether a fault arms a failpoint, either when it starts or when it ends.
func ArmsFailpoint(f Fault) bool { return TraitsOf(f)&TakesPoint != 0 }

// Composite is a fault that injects others, which the user must have selected too.
type Composite interface {
	// Parts returns an example of each fault that this one adds to what its own variant does. It omits the
	// means without which the variant could not exist, such as the cuts that depose a leader.
	// docs/reference/faults.md lists those.
	Parts() []Fault
}

// PartsIf returns the parts of a [Composite] if the condition holds, and nil otherwise.
func PartsIf(condition bool, parts ...Fault) []Fault {
	if !condition {
		return nil
	}
	return parts
}

// IsPermitted reports whether the variant of a fault is selected, and so are those of all of its parts.
func IsPermitted(f Fault, isSelected func(Variant) bool) bool {
	f = UnwrapWhen(f)
	if v := FormOf(f).Variant; v.Name != ConditionsName && !isSelected(*v) { // a wait injects nothing
		return false
	}
	composite, ok := f.(Composite)
	return !ok || !slices.ContainsFunc(composite.Parts(), func(part Fault) bool {
		return !IsPermitted(part, isSelected)
	})
}
