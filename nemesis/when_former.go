package nemesis

// formerStateNames maps the names that states had in earlier builds to their current names. The
// parser accepts both, so that stored schedules still load, and a parsed schedule prints the
// current name. A former name must never be given to another state.
var formerStateNames = map[string]string{
	"answer-waits":          "response-unsynced",
	"change-by-deposed":     "conf-change-inherited",
	"lease-forbidden":       "lease-revoked",
	"long-old-log":          "longer-stale-log",
	"merge-catches-up":      "merge-catching-up",
	"pd-operator-cancelled": "pd-operator-canceled",
	"pd-promised":           "pd-reserved",
	"pd-took-over":          "pd-leader-elected",
	"removal-waits":         "removal-unsynced",
	"second-voter-leaves":   "second-voter-removed",
	"second-voter-to-go":    "second-voter-removing",
	"snapshot-arriving":     "snapshot-receiving",
	"vote-waits":            "vote-unsynced",
	"woken-by-silence":      "woken-by-store-timeout",
}
