package process

import (
	"fmt"
	"path/filepath"

	"ordeal/harness/internal/network"
	"ordeal/harness/process/internal/live"
	"ordeal/nemesis/target"
)

// ExampleNodes returns the stores and helpers of a cluster that is never started. They have
// loopback addresses, and their directories do not exist.
func ExampleNodes(a Adapter, stores int, settings Settings) []*Node {
	return PlanNodes(a, stores, settings, "/", &live.Run{Net: new(network.NoFaults)})
}

// PlanNodes adds the stores and helpers of a cluster to a run, and returns them in the order of their
// IDs. Their directories are in dir. Only Ordeal can create a run; adapters use ExampleNodes.
func PlanNodes(a Adapter, stores int, settings Settings, dir string, run *live.Run) []*Node {
	var all []*Node
	add := func(name string, role target.Role, service string) {
		all = append(all, &Node{
			ID:       len(all) + 1,
			Name:     name,
			Role:     role,
			Service:  service,
			Dir:      filepath.Join(dir, name),
			Settings: settings,
			adapter:  a,
			state:    run.AddNode(),
		})
	}
	for i := range stores {
		add(fmt.Sprintf("n%d", i+1), target.RoleStore, "" /* service */)
	}
	if h, ok := a.(Helpers); ok {
		for _, helper := range h.Helpers(stores) {
			add(helper.Name, helper.Role, helper.Service)
		}
	}
	for _, n := range all {
		n.All = all
	}
	return all
}
