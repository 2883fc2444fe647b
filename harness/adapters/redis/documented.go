package redis

import "ordeal/harness/process"

// Documented implements process.Documenter.
func (adapter) Documented(f process.Failure) string {
	if f.Nodes == 1 || !f.IsLoss() {
		return ""
	}
	return "Redis replicates asynchronously, so a failover loses acknowledged writes, and a former master or a replica returns " +
		"stale values (https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/); no setting prevents " +
		"it, but -nodes=1 has no failover"
}
