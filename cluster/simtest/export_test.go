package simtest

import "ordeal/nemesis/catalog"

func nemesisNames() (names []string) {
	for _, f := range catalog.Families {
		names = append(names, f.Name)
	}
	return names
}

// configFor returns the configuration of a run, with its shape generated from the seed.
func configFor(c Config, workload string, seed uint64) Config {
	c.Workload = workload
	c.Seed = seed
	c.GenerateShape()
	return c
}
