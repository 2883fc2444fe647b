package retired

import (
	"slices"
	"strings"
)

// families maps the fault families of earlier builds to what has taken their place.
var families = map[string]string{
	"admin-command":      "admin/command",
	"batch-split":        "split/batch",
	"bit-rot":            "corrupt/bit-rot",
	"clock-strobe":       "clock/strobe",
	"crash-at":           "crash/at",
	"crash-on":           "crash/on",
	"decommission":       "member/decommission",
	"delay-messages":     "net/delay",
	"delayed-leader":     "deposed-leader/delayed",
	"evict-leader":       "transfer-leader/evict",
	"file-error":         "disk/file-error",
	"hold":               "pause/hold",
	"interrupt":          "net/interrupt",
	"joint":              "conf-change/joint",
	"learner":            "conf-change/learner",
	"move":               "conf-change/move",
	"other-cluster":      "net/other-cluster",
	"pd-kill":            "kill/pd",
	"pd-leader-transfer": "transfer-leader/pd",
	"pd-operator-burst":  "admin/pd-operators",
	"pd-partition":       "partition/pd",
	"pd-replay":          "net/link",
	"reconfigure":        "restart/reconfigure",
	"replace":            "conf-change/replace",
	"replace-member":     "member/replace",
	"resize":             "member/resize",
	"snapshot-crash":     "crash",
	"wipe":               "corrupt/wipe",
}

// Selection returns a stored value of -nemesis with the current names of its families.
func Selection(list string) string {
	names := strings.Split(list, ",")
	for i, name := range names {
		if current, isRetired := families[strings.TrimSpace(name)]; isRetired {
			names[i] = current
		}
	}
	return strings.Join(names, ",")
}

// layerOptions lists the options that have become elements of -without, with the values that meant so.
var layerOptions = []struct{ name, value, layer string }{
	{"no-clock", "true", "clock"},
	{"no-disk", "true", "disk"},
	{"pauses", "0", "pauses"},
}

// TakeLayers deletes those options from the options of a stored run, and returns the layers that they have removed.
func TakeLayers(options map[string]string) (layers []string) {
	for _, o := range layerOptions {
		if options[o.name] == o.value {
			layers = append(layers, o.layer)
		}
		delete(options, o.name)
	}
	return layers
}

// IsRespelled reports whether earlier builds have recorded the meaning of a flag with another name or value.
func IsRespelled(flag string) bool {
	respelled := []string{"workload", "nemesis", "election", "no-clock", "no-disk", "pauses", "without"}
	return slices.Contains(respelled, flag)
}
