package pdcheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/setting"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/pd"
)

// settingsHistory holds the settings that any leader has tried to store. Those of a deposed leader
// may or may not be in the log, so its successor may have any of them. The model of PD's callers
// checks that it has the acknowledged ones.
type settingsHistory struct {
	// stored holds each of the settings in its encoded form.
	stored map[string]bool
	// latest is the last of them.
	latest setting.Values
}

// add records settings that a leader has tried to store.
func (h *settingsHistory) add(values setting.Values) {
	if h.stored == nil {
		h.stored = map[string]bool{}
	}
	h.stored[values.Encode()] = true
	h.latest = values
}

// onTookOver checks that the new leader l has settings that a predecessor has stored.
func (h *settingsHistory) onTookOver(l *leader, e pd.TookOver) {
	if e.Version < version.V5 {
		return
	}
	values := e.Config.Settings.Values()
	if !h.stored[values.Encode()] {
		l.verify(Settings, describeChanges(h.latest, values), "%s became PD's leader", mention(l.member))
	}
	h.add(values)
}

// onChanged checks that l has changed only the settings that a request names.
func (h *settingsHistory) onChanged(l *leader, e pd.SettingsChanged) {
	before := l.cfg.Settings
	l.cfg.Settings = e.Settings
	if e.Version < version.V5 {
		return
	}
	unrequested, after := before.Values(), e.Settings.Values()
	isRequested := requestedBy(e.Request)
	maps.DeleteFunc(unrequested, func(name, _ string) bool { return isRequested(name) })
	l.verify(Settings, describeChanges(unrequested, after), "%s stored the settings", mention(l.member))
	h.add(after)
}

// requestedBy returns a function that reports whether req, which may be nil, may change a setting.
func requestedBy(req *ordealpb.PolicyRequest) func(name string) bool {
	switch {
	case req.GetAdd() != "" || req.GetRemove() != "":
		return func(name string) bool { return name == "pd.schedulers" }
	case req.GetRules() != nil:
		return func(name string) bool { return strings.HasPrefix(name, "pd.rules.") }
	}
	names := setting.Decode(req.GetSet()).Names()
	return func(name string) bool { return slices.Contains(names, name) }
}

// describeChanges lists the settings of before that have another value in after, or returns "".
func describeChanges(before, after setting.Values) string {
	return xslices.Join(before.Differing(after).Names(), ", ", func(name string) string {
		return fmt.Sprintf("%s changed from %q to %q", name, before[name], after[name])
	})
}
