package checker

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// pictureStepsMax is the maximum number of steps in a visualization. A larger one would take
// porcupine much memory and be unreadable.
const pictureStepsMax = 100

// confirmAndVisualize checks the unreduced steps with porcupine. If they are not linearizable, it also returns
// porcupine's visualization; otherwise the page is nil.
func confirmAndVisualize(h Operations, k *keyHistory, steps []step, timeout time.Duration) (porcupine.CheckResult, []byte) {
	if len(steps) > pictureStepsMax {
		return porcupine.Unknown, nil
	}
	// Porcupine requires consecutive client IDs starting at 0.
	ops, lanes := porcupineOps(steps), map[int]int{}
	for i := range steps {
		client := h.At(int(steps[i].Op), nil).Client
		if _, known := lanes[client]; !known {
			lanes[client] = len(lanes)
		}
		ops[i].ClientId = lanes[client]
	}
	model := registerModel(absent)
	model.DescribeOperation = func(input, _ any) string { return k.describe(h, input.(*step)) }
	model.DescribeState = func(state any) string { return formatRead(state.(value) != absent, k.values[state.(value)]) }
	result, info := porcupine.CheckOperationsVerbose(model, ops, timeout)
	if result != porcupine.Illegal {
		return result, nil
	}
	var page bytes.Buffer
	if err := porcupine.Visualize(model, info, &page); err != nil {
		return result, nil
	}
	return result, canonicalizePage(bytes.Replace(page.Bytes(), []byte("</head>"), legendStyle, 1))
}

// legendStyle is a style that keeps the text of porcupine's legend from being clipped.
var legendStyle = []byte("<style>#legend svg { overflow: visible }</style></head>")

// describe returns the label of a step in the visualization.
func (k *keyHistory) describe(h Operations, st *step) string {
	o := h.At(int(st.Op), nil)
	label := fmt.Sprintf("%s %s → %s", o.ClientName(), o.Call(), o.Response())
	if note := k.note(st, o); note != "" {
		label += " (" + note + ")"
	}
	return label
}

// Markers in porcupine's page.
var (
	pictureData = []byte("const data = ")
	pictureEnd  = []byte("\n")
	renderCall  = []byte("render(data)")
	// deferredRenderCall defers rendering until the page has a size. Porcupine measures its labels
	// while it renders, and an iframe in a report initially has no layout.
	deferredRenderCall = []byte(`new ResizeObserver((_, seen) => {
        if (innerWidth > 0) { seen.disconnect(); render(data) }
      }).observe(document.documentElement)`)
)

// visualizationData is the part of porcupine's data that must be sorted.
type visualizationData struct {
	Partitions []struct {
		History               json.RawMessage
		PartialLinearizations [][]visualizedStep
		Largest               map[int]int
	}
	Annotations json.RawMessage
}

type visualizedStep struct {
	Index            int
	StateDescription string
}

// canonicalizePage makes porcupine's page deterministic and suitable for an iframe. Porcupine collects
// partial linearizations in a map, so those of equal length appear in random order. A page in an
// unexpected format is returned unchanged.
func canonicalizePage(page []byte) []byte {
	head, rest, ok := bytes.Cut(page, pictureData)
	data, tail, ok2 := bytes.Cut(rest, pictureEnd)
	var d visualizationData
	if !ok || !ok2 || json.Unmarshal(data, &d) != nil {
		return page
	}
	for p := range d.Partitions {
		part := &d.Partitions[p]
		slices.SortFunc(part.PartialLinearizations, func(a, b []visualizedStep) int {
			return cmp.Or(len(b)-len(a), slices.CompareFunc(a, b, func(x, y visualizedStep) int { return x.Index - y.Index }))
		})
		part.Largest = map[int]int{}
		for i, order := range part.PartialLinearizations {
			for _, s := range order {
				if _, known := part.Largest[s.Index]; !known {
					part.Largest[s.Index] = i
				}
			}
		}
	}
	sorted, err := json.Marshal(d)
	if err != nil {
		return page
	}
	tail = bytes.Replace(tail, renderCall, deferredRenderCall, 1)
	return slices.Concat(head, pictureData, sorted, pictureEnd, tail)
}
