package harness

import (
	"fmt"
	"reflect"

	"ordeal/harness/known"
	"ordeal/nemesis/target"
)

// capabilities lists the optional capabilities that a System commonly implements. A missing
// method or a wrong signature would silently disable its capability.
var capabilities = []reflect.Type{
	reflect.TypeFor[target.Leaders](),
	reflect.TypeFor[target.RegionMap](),
	reflect.TypeFor[target.Transfers](),
	reflect.TypeFor[target.Members](),
	reflect.TypeFor[target.JointMembers](),
	reflect.TypeFor[target.Splits](),
	reflect.TypeFor[target.Merges](),
	reflect.TypeFor[target.Links](),
	reflect.TypeFor[target.Pauses](),
	reflect.TypeFor[target.Disks](),
	reflect.TypeFor[target.Simulator](),
	reflect.TypeFor[target.PDMembers](),
	reflect.TypeFor[target.AdminCommands](),
	reflect.TypeFor[target.Described](),
	reflect.TypeFor[known.Documenter](),
	reflect.TypeFor[Reporter](),
	reflect.TypeFor[Aborter](),
	reflect.TypeFor[Extender](),
	reflect.TypeFor[Supervised](),
}

// checkCapabilities returns an error if s implements only part of a capability or has a
// capability's method with the wrong signature.
func checkCapabilities(s System) error {
	typ := reflect.TypeOf(s)
	for _, capability := range capabilities {
		if typ.Implements(capability) {
			continue
		}
		for i := range capability.NumMethod() {
			want := capability.Method(i)
			have := reflect.ValueOf(s).MethodByName(want.Name)
			switch {
			case !have.IsValid():
				// A system that has none of the methods simply lacks the capability.
			case have.Type() != want.Type:
				return fmt.Errorf("%v: method %s has type %v, but %v requires %v; rename it or change its signature",
					typ, want.Name, have.Type(), capability, want.Type)
			case capability.NumMethod() > 1:
				return fmt.Errorf("%v has method %s but does not fully implement %v; see go doc %s %s",
					typ, want.Name, capability, capability.PkgPath(), capability.Name())
			}
		}
	}
	return nil
}
