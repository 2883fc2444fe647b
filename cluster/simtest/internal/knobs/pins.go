package knobs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/setting"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/system/store"
)

// A pin gives a setting of the stores or of PD the same value in every run. It has the name and the
// syntax with which an operator changes that setting. The other knobs adapt to it.

var (
	storeSettings   = setting.NewTable[store.Config]("store")
	pdSettings      = setting.NewTable[pd.Config]("pd")
	mergingSettings = setting.NewTable[pd.Merging]("pd.merging")
)

// settings returns the fields of the stores and of PD. A setting of the cluster that the stores
// apply is there twice.
func (k *Knobs) settings() setting.Fields {
	return slices.Concat(storeSettings.Of(&k.Store), pdSettings.Of(&k.PD))
}

// pin applies the pins of cfg, which must have passed CheckPins.
func (k *Knobs) pin(cfg Params) {
	if len(cfg.Pins) > 0 {
		_ = k.settings().Set(cfg.Pins)
	}
}

// IsPinned reports whether the named setting is pinned.
func (p Params) IsPinned(name string) bool {
	_, isPinned := p.Pins[name]
	return isPinned
}

// PinsClusterSetting reports whether one of pd.Settings is pinned.
func (p Params) PinsClusterSetting() bool {
	return len(p.Pins) > 0 && slices.ContainsFunc(pd.Settings{}.Values().Names(), p.IsPinned)
}

// PinList returns the pins as NAME=VALUE, sorted by name.
func (p Params) PinList() []string {
	return xslices.Map(p.Pins.Names(), func(name string) string { return name + "=" + p.Pins[name] })
}

// CheckPins returns an error if a pin has an unknown name or a malformed value, or if a node would
// reject it together with the production values of the other settings.
func CheckPins(cfg Params) error {
	if len(cfg.Pins) == 0 {
		return nil
	}
	fields := new(Knobs).settings()
	valid := fields.Values().Names()
	for _, name := range cfg.Pins.Names() {
		switch {
		case name == setting.Replicas:
			return fmt.Errorf("%s cannot be pinned; use -replicas", name)
		case setting.ReservedAdvice(name) != "":
			return fmt.Errorf("%s cannot be pinned, because it is no setting of a real node", name)
		case !slices.Contains(valid, name):
			const advice = "`ordeal store -print-settings` and `ordeal pd -print-settings` list them"
			return fmt.Errorf("unknown setting %q %s", name, phrase.SuggestOr(name, valid, advice))
		}
		// One at a time, since the error of a setting that is there twice would repeat.
		field := xslices.Find(fields, func(f setting.Field) bool { return f.Name == name })
		if err := (setting.Fields{field}).Set(cfg.Pins); err != nil {
			return err
		}
	}
	k := generateWith(cfg, productionSets, nil /* other */)
	if err := k.validate(); err != nil {
		return errors.New(fields.Rename(err.Error()))
	}
	return nil
}

// validate returns an error if a store or a member of PD would reject its configuration.
func (k *Knobs) validate() error {
	return cmp.Or(k.ValidateStore(1), k.ValidatePD(cluster.PDNode))
}

// followPins adapts the knobs that stand for several settings, if one of those is pinned.
func (k *Knobs) followPins(cfg Params) {
	if !cfg.PinsClusterSetting() {
		return
	}
	if cfg.IsPinned("pd.schedulers") {
		k.pdSplits = k.pdSplits && slices.Contains(k.PD.Schedulers, string(schedule.KindSplit))
	}
	if cfg.IsPinned("store.region-split-bytes") || cfg.IsPinned("store.region-split-keys") {
		k.pdSplits = false
	}
	_ = mergingSettings.Of(&k.merging).Set(cfg.Pins)
}
