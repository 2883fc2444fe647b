//go:build slow || long

package report

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/browsertest"
	"ordeal/internal/testutil"
)

// splitWordsScript is a script that returns the words of up to 24 letters that are split across lines.
const splitWordsScript = `(() => {
	const broken = [], walk = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
	while (walk.nextNode()) {
		const node = walk.currentNode;
		if (!node.parentElement.checkVisibility() || node.parentElement.closest('svg, option')) continue;
		for (const m of node.data.matchAll(/[\p{L}\d]{2,24}/gu)) {
			const range = document.createRange();
			range.setStart(node, m.index);
			range.setEnd(node, m.index + m[0].length);
			const lines = new Set([...range.getClientRects()].filter((r) => r.width > 0).map((r) => Math.round(r.top)));
			if (lines.size > 1) broken.push(m[0]);
		}
	}
	return broken;
})()`

// clippedDrawingsScript is a script that counts the drawings and canvases that are clipped.
const clippedDrawingsScript = `[...document.querySelectorAll('.drawn .scroll, canvas')].filter((n) => {
	const box = n.getBoundingClientRect(), around = n.closest('.card, .bar').getBoundingClientRect();
	return n.checkVisibility() && box.width > 0 && (box.right > around.right + 1 || box.left < around.left - 1);
}).length`

// requireFits checks that no word is split and no drawing is clipped at any screen size.
func (tb *tab) requireFits(name string) {
	tb.t.Helper()
	browsertest.OnScreens(tb.t, tb.ctx, name, func(s browsertest.Screen) {
		require.Empty(tb.t, evaluate[[]string](tb, splitWordsScript), "%s on %s", name, s.Name)
		require.Zero(tb.t, evaluate[int](tb, clippedDrawingsScript), "%s on %s", name, s.Name)
	})
}

// TestBrowserFitsOtherReports checks the layout of the report files listed in ORDEAL_REPORTS.
func TestBrowserFitsOtherReports(t *testing.T) {
	t.Parallel()
	for _, file := range filepath.SplitList(os.Getenv("ORDEAL_REPORTS")) {
		page, err := os.ReadFile(file)
		require.NoError(t, err)
		b := openReport(t, string(page))
		b.waitDrawn()
		b.requireFits(filepath.Base(filepath.Dir(file)))
		require.Empty(t, b.consoleErrors())
	}
}

// TestBrowserFindsNoOverlapInRandomPictures checks the layout against the browser's measurements.
func TestBrowserFindsNoOverlapInRandomPictures(t *testing.T) {
	t.Parallel()
	page := []string{`<!doctype html><meta charset="utf-8"><style>`, styles, "</style><main>"}
	for seed := range testutil.Size[uint64](40, 400) {
		svg := randomFigure(rand.New(rand.NewPCG(seed, 0))).SVG()
		page = append(page, fmt.Sprintf(`<figure class="drawn">%s</figure>`, svg))
	}
	browsertest.RequireLegible(t, openReport(t, strings.Join(page, "")).ctx)
}
