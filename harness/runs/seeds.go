package runs

import (
	"slices"

	"ordeal/workloads"
)

// workloadStride is prime, so that choices based on a remainder of the seed also differ between
// workloads.
const workloadStride = 1_000_000_007

// WorkloadSeed returns the seed for a run's faults and settings. It depends on the workload,
// because workloads with the same faults and settings would mostly find the same bugs.
func WorkloadSeed(seed uint64, workload string) uint64 {
	index := max(0, slices.Index(workloads.Names(), workload)) // an unknown workload counts as the first
	return seed + uint64(index)*workloadStride
}

// goldenGamma is 2^64 divided by the golden ratio. Its small multiples are spread evenly over all
// 64-bit values.
const goldenGamma = 0x9e3779b97f4a7c15

// WorldSeed returns the seed of a run's simulated world. A second seed of 0 leaves the seed
// unchanged. Any other is multiplied by goldenGamma, so that small second seeds do not lead to the
// worlds of neighboring seeds.
func WorldSeed(seed, second uint64) uint64 { return seed ^ second*goldenGamma }
