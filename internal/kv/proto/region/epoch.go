package region

import "ordeal/internal/kv/proto/metapb"

// CheckEpoch reports whether a request made at epoch req may be served at epoch cur. Set
// checkVersion for requests that refer to keys, and checkConfVer for requests that refer to peers.
// A request without an epoch is rejected unless neither is set. The checked fields must be equal: a
// request with a newer epoch is also rejected, because this replica is behind its sender.
func CheckEpoch(req, cur *metapb.RegionEpoch, checkConfVer, checkVersion bool) bool {
	confVerOK := !checkConfVer || (req != nil && req.GetConfVer() == cur.GetConfVer())
	versionOK := !checkVersion || (req != nil && req.GetVersion() == cur.GetVersion())
	return confVerOK && versionOK
}

// IsEpochStale reports whether a is older than b in version or in conf_ver. Two epochs of the same
// region are never each older than the other. The conf_ver values of different regions are not
// comparable.
func IsEpochStale(a, b *metapb.RegionEpoch) bool {
	return a.GetVersion() < b.GetVersion() || a.GetConfVer() < b.GetConfVer()
}

// SameEpoch reports whether a and b have the same version and conf_ver.
func SameEpoch(a, b *metapb.RegionEpoch) bool {
	return a.GetVersion() == b.GetVersion() && a.GetConfVer() == b.GetConfVer()
}
