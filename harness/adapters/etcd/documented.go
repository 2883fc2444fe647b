package etcd

import "ordeal/harness/process"

// Documented implements process.Documenter.
func (*adapter) Documented(f process.Failure) string {
	if f.IsStaleRead() && f.Settings.Read == serializable {
		return "a member serves serializable reads from its local state (https://etcd.io/docs/v3.5/learning/api_guarantees/); " +
			"-read=linearizable prevents it"
	}
	return ""
}
