package wire

import (
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/version"
)

// ReportVersions returns the report of a node that supports the given range and knows the given
// cluster version.
func ReportVersions(supported version.Range, cluster version.Version) *ordealpb.NodeVersions {
	return &ordealpb.NodeVersions{
		Oldest:  uint32(supported.Oldest),
		Newest:  uint32(supported.Newest),
		Cluster: uint32(cluster),
	}
}

// SupportedVersions returns the range in a node's report, or the zero range if report is nil.
func SupportedVersions(report *ordealpb.NodeVersions) version.Range {
	return version.Range{Oldest: version.Version(report.GetOldest()), Newest: version.Version(report.GetNewest())}
}

// ReportedVersions returns the range that the node with the given ID supports, or the zero range if
// there is no report from that node.
func ReportedVersions(reports []*ordealpb.VersionReport, id uint64) version.Range {
	for _, r := range reports {
		if r.GetId() == id {
			return SupportedVersions(r.GetVersions())
		}
	}
	return version.Range{}
}
