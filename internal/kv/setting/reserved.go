package setting

import (
	"cmp"
	"strings"
)

// Reserved maps the fields that -set must not change to advice for the operator.
var Reserved = map[string]string{
	"store.store-id":       "use -id",
	"store.address":        "use -id and -advertise",
	"store.pd":             "use -pd",
	"store.versions":       "use `ordeal ctl version`",
	"store.txn":            "use -api",
	"store.labels":         "use -labels",
	"store.capacity-bytes": "use -capacity",
	"store.runs-on-copy":   "the store detects it",
	// With other values in these two fields, a store could break a lease.
	"store.lease-promise": "it is the same on all stores, because their leases rely on each other's promises",
	"store.lease-reads":   "use store.quorum-reads",
	"pd.cluster-id":       "PD generates it",
	"pd.initial-cluster":  "use -pd",
	"pd.members":          "use -pd",
	"pd.join":             "use -join",
	"pd.rebuild":          "use -rebuild",
	"pd.first-stores":     "use -stores",
	"pd.runs-on-copy":     "the member detects it",
	"pd.clock-origin":     "PD reads the clock",
	"pd.versions":         "use `ordeal ctl version`",
	// PD fills these rules from pd.Merging. They are a part of the stored settings, so they must stay.
	"pd.rules.merge-bytes":          "use pd.merging.region-bytes-max",
	"pd.rules.merge-keys":           "use pd.merging.region-keys-max",
	"pd.rules.merge-load-max":       "use pd.merging.load-max",
	"pd.rules.split-merge-interval": "use pd.merging.split-interval",
}

// ReservedAdvice returns what an operator should do instead of changing the named field, or "" if the
// field is not reserved.
func ReservedAdvice(name string) string {
	return cmp.Or(Reserved[name], Reserved[OuterField(name)])
}

// OuterField returns the name of the field of store.Config or pd.Config that contains a setting.
func OuterField(name string) string {
	role, path, _ := strings.Cut(name, ".")
	field, _, _ := strings.Cut(path, ".")
	return role + "." + field
}
