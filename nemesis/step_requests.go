package nemesis

// RequestVariants names the variants whose faults only request a change of a region.
var RequestVariants = []string{
	leaderTransfers.Name, "conf-change/simple", "conf-change/learner", jointChanges.Name,
	"conf-change/replace", "split/single", batchSplits.Name, "merge",
}
