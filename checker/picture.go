package checker

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker/internal/bounded"
)

// pictureStepsMax is the maximum number of steps in a visualization. A larger one would take
// porcupine much memory and be unreadable.
const pictureStepsMax = 100

// confirmAndVisualize checks the unreduced steps with porcupine. If they are not linearizable, it
// also returns porcupine's visualization; otherwise the page is nil.
func confirmAndVisualize(
	h Operations, k *keyHistory, steps []step, timeout time.Duration,
) (porcupine.CheckResult, []byte) {
	if len(steps) > pictureStepsMax {
		return porcupine.Unknown, nil
	}

	// Porcupine requires consecutive client IDs starting at 0.
	ops := porcupineOps(steps)
	lanes := map[int]int{}
	for i := range steps {
		client := h.At(int(steps[i].Op), nil).Client
		if _, known := lanes[client]; !known {
			lanes[client] = len(lanes)
		}
		ops[i].ClientId = lanes[client]
	}

	model := registerModel(absent)
	model.DescribeOperation = func(input, _ any) string {
		o := h.At(int(input.(*step).Op), nil)
		label := fmt.Sprintf("%s %s → %s", o.ClientName(), o.Call(), o.Response())
		if note := k.note(input.(*step), o); note != "" {
			label += " (" + note + ")"
		}
		return label
	}
	// Porcupine shows an operation as text, but a state as HTML.
	model.DescribeState = func(state any) string {
		v := state.(value)
		return html.EscapeString(formatRead(v != absent, k.values[v]))
	}

	var info porcupine.LinearizationInfo
	result := bounded.Search(model, timeout, func(model porcupine.Model) (result porcupine.CheckResult) {
		result, info = porcupine.CheckOperationsVerbose(model, ops, timeout)
		return result
	})
	if result != porcupine.Illegal {
		return result, nil
	}

	// The picture is optional, so a failure to render it does not affect the result.
	var page bytes.Buffer
	if err := porcupine.Visualize(model, info, &page); err != nil {
		return result, nil
	}
	styled := bytes.Replace(page.Bytes(), []byte("</head>"), legendStyle, 1)
	return result, canonicalizePage(styled)
}

// legendStyle is a style that keeps the text of porcupine's legend from being clipped.
var legendStyle = []byte("<style>#legend svg { overflow: visible }</style></head>")

// pictureData precedes the data in porcupine's page, which ends with its line.
const pictureData = "const data = "

// deferredRenderCall defers rendering until the page has a size. Porcupine measures its labels
// while it renders, and an iframe in a report initially has no layout. It then follows porcupine's
// link to the first error, but scrolls only the iframe, and not the report around it.
const deferredRenderCall = `new ResizeObserver((_, seen) => {
        if (innerWidth === 0) return
        seen.disconnect()
        render(data)
        Element.prototype.scrollIntoView = function () {
          const box = this.getBoundingClientRect()
          scrollBy(box.right - innerWidth / 2, Math.max(0, box.bottom + 20 - innerHeight))
        }
        document.querySelector('#jump-link').dispatchEvent(new Event('click'))
      }).observe(document.documentElement)`

// visualizationData is the part of porcupine's data that must be sorted.
type visualizationData struct {
	Partitions []struct {
		History               json.RawMessage
		PartialLinearizations [][]visualizedStep
		Largest               map[int]int
	}
	Annotations json.RawMessage
}

// visualizedStep is one step of a partial linearization in porcupine's data.
type visualizedStep struct {
	Index            int
	StateDescription string
}

// canonicalizePage makes porcupine's page deterministic and suitable for an iframe. Porcupine
// collects partial linearizations in a map, so those of equal length appear in random order. A page
// in an unexpected format is returned unchanged.
func canonicalizePage(page []byte) []byte {
	head, rest, ok := bytes.Cut(page, []byte(pictureData))
	if !ok {
		return page
	}
	data, tail, ok := bytes.Cut(rest, []byte("\n"))
	if !ok {
		return page
	}

	var d visualizationData
	if err := json.Unmarshal(data, &d); err != nil {
		return page
	}

	byIndex := func(x, y visualizedStep) int { return x.Index - y.Index }
	for p := range d.Partitions {
		part := &d.Partitions[p]
		slices.SortFunc(part.PartialLinearizations, func(a, b []visualizedStep) int {
			return cmp.Or(len(b)-len(a), slices.CompareFunc(a, b, byIndex))
		})
		// Largest maps each operation to the longest partial linearization that contains it, and
		// must be computed again for the new order.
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
	tail = bytes.Replace(tail, []byte("render(data)"), []byte(deferredRenderCall), 1)
	return slices.Concat(head, []byte(pictureData), sorted, []byte("\n"), tail)
}
