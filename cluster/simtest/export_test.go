package simtest

import "ordeal/nemesis"

func (c Config) RandSeed() uint64 { return c.randSeed() }

// For returns the configuration of a run, with its shape generated from the seed.
func (c Config) For(workload string, seed uint64) Config {
	c.Workload = workload
	c.Seed = seed
	c.generateShape()
	return c
}

func nemesisNames() (names []string) {
	for _, f := range nemesis.Families() {
		names = append(names, f.Name)
	}
	return names
}
