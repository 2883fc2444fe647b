//go:build slow || long

package browsertest

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// laptop is the screen on which the report of a failure must explain it without scrolling.
var laptop = Screen{Name: "1280", Width: 1280, Height: 900}

// pictureDefectsScript lists the texts of pictures that overlap, or that leave their box or picture.
const pictureDefectsScript = `[...document.querySelectorAll('.drawn svg')].flatMap((svg) => {
	const slack = 1, defects = [];
	const texts = [...svg.querySelectorAll('text')].map((node) => ({node, area: node.getBoundingClientRect()}));
	texts.forEach(({node, area}, i) => {
		const frame = node.closest('.box')?.querySelector('.frame') ?? svg;
		for (const outer of [frame.getBoundingClientRect(), svg.getBoundingClientRect()]) {
			const excess = Math.max(outer.left - area.left, area.right - outer.right,
				outer.top - area.top, area.bottom - outer.bottom);
			if (excess > slack) defects.push('clipped: ' + node.textContent);
		}
		for (const other of texts.slice(0, i)) {
			const overlap = Math.min(area.right - other.area.left, other.area.right - area.left,
				area.bottom - other.area.top, other.area.bottom - area.top);
			if (overlap > slack) defects.push('overlap: ' + node.textContent + ' and ' + other.node.textContent);
		}
	});
	return defects;
})`

// RequireLegible checks that no text in the pictures of the open page is clipped or overlaps another.
func RequireLegible(t *testing.T, ctx context.Context) {
	t.Helper()
	require.Empty(t, Eval[[]string](t, ctx, pictureDefectsScript))
}

// scaleMin is the least scale at which the text of a picture counts as legible.
const scaleMin = 0.8

// FirstScreen checks that the open report of a failure shows its whole picture, legibly, in a window
// of 1,280 by 900 pixels. It returns the visible text of the boxes that are marked as wrong.
func FirstScreen(t *testing.T, ctx context.Context) string {
	t.Helper()
	emulateScreen(t, ctx, laptop)
	defer emulateScreen(t, ctx, Desktop)
	const picture = "document.querySelector('header .drawn svg')"
	require.LessOrEqual(t, Eval[float64](t, ctx, picture+".getBoundingClientRect().bottom + scrollY"),
		float64(laptop.Height), "the bottom of the picture")
	require.LessOrEqual(t, Eval[float64](t, ctx, picture+".getBoundingClientRect().width"),
		float64(laptop.Width), "the width of the picture")
	require.GreaterOrEqual(t, Eval[float64](t, ctx, picture+".getScreenCTM().a"), scaleMin, "the scale of the picture")
	RequireLegible(t, ctx)

	wrong := Eval[string](t, ctx, "[..."+picture+".querySelectorAll('.box.wrong text, .box.conflict text')]"+
		".filter((text) => text.checkVisibility()).map((text) => text.textContent).join(' ')")
	require.NotEmpty(t, wrong, "nothing is marked as wrong")
	return wrong
}
