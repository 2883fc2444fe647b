//go:build slow || long

package report

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/browsertest"
	"ordeal/internal/testutil"
)

// tab is a page in a browser.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu sync.Mutex
	// console holds the errors that the browser logged.
	console []string
}

// openReport loads a report in a headless browser, and opens all of its sections.
func openReport(t *testing.T, page string) *tab {
	t.Helper()
	b := loadReport(t, page)
	b.do(runScript("document.querySelectorAll('.fold').forEach((section) => { section.open = true; })"))
	return b
}

// loadReport loads a report in a headless browser.
func loadReport(t *testing.T, page string) *tab {
	t.Helper()
	file := filepath.Join(t.TempDir(), "report.html")
	require.NoError(t, os.WriteFile(file, []byte(page), 0o644))
	address := (&url.URL{Scheme: "file", Path: filepath.ToSlash(file)}).String()
	b := &tab{t: t}
	b.ctx = browsertest.Open(t, address, chromedp.WithListener(func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			b.logError(e.ExceptionDetails.Text + " " + e.ExceptionDetails.Exception.Description)
		case *log.EventEntryAdded:
			b.logError(e.Entry.Text)
		}
	}))
	return b
}

func (tb *tab) logError(text string) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.console = append(tb.console, text)
}

// consoleErrors returns the errors that the browser has logged so far.
func (tb *tab) consoleErrors() string {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return strings.Join(tb.console, "\n")
}

func (tb *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	tb.t.Helper()
	require.NoError(tb.t, chromedp.Do(tb.ctx, actions...), "%s", tb.consoleErrors())
}

// evaluate evaluates a JavaScript expression and returns its value.
func evaluate[T any](b *tab, expression string) T {
	b.t.Helper()
	result, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	require.NoError(b.t, err, "%s: %s", expression, b.consoleErrors())
	return result
}

// await waits until an expression is true. Only the test's own timeout applies.
func (tb *tab) await(expression string) {
	tb.t.Helper()
	_, err := chromedp.Run(tb.ctx,
		chromedp.Poll[bool](expression, chromedp.WithPollingInterval(20*time.Millisecond),
			chromedp.WithPollingTimeout(0)))
	require.NoError(tb.t, err, "%s: %s", expression, tb.consoleErrors())
}

// waitDrawn waits until the timeline has been drawn.
func (tb *tab) waitDrawn() {
	tb.t.Helper()
	tb.await(`document.querySelector('#stretch')?.textContent.includes(' to ')`)
}

// visibleSections returns the visible sections of the page, from top to bottom.
func (tb *tab) visibleSections() []string {
	return evaluate[[]string](tb, `[...document.querySelectorAll('header, section')]
		.filter((n) => n.checkVisibility() && n.getBoundingClientRect().height > 0)
		.sort((a, b) => a.getBoundingClientRect().top - b.getBoundingClientRect().top)
		.map((n) => n.id || n.tagName.toLowerCase())`)
}

func (tb *tab) text(selector string) string {
	return evaluate[string](tb, fmt.Sprintf("document.querySelector(%q).textContent", selector))
}

// visibleRange returns the visible time range, in seconds.
func (tb *tab) visibleRange() (from, to float64) {
	tb.t.Helper()
	_, err := fmt.Sscanf(tb.text("#stretch"), "%f s to %f s", &from, &to)
	require.NoError(tb.t, err)
	return from, to
}

// screenshot takes a screenshot of the selected element, or of the whole page if selector is empty. It
// saves the image in the directory ORDEAL_SCREENSHOTS, if that is set.
func (tb *tab) screenshot(name, selector string) image.Image {
	tb.t.Helper()
	take := chromedp.FullScreenshot(100)
	if selector != "" {
		take = chromedp.Screenshot(chromedp.CSS(selector))
	}
	buf, err := chromedp.Run(tb.ctx, take)
	require.NoError(tb.t, err)
	if dir := os.Getenv("ORDEAL_SCREENSHOTS"); dir != "" && name != "" {
		require.NoError(tb.t, os.MkdirAll(dir, 0o755))
		require.NoError(tb.t, os.WriteFile(filepath.Join(dir, name+".png"), buf, 0o644))
	}
	picture, err := png.Decode(bytes.NewReader(buf))
	require.NoError(tb.t, err)
	return picture
}

// drag drags the mouse across an element. from and to are fractions of its width.
func (tb *tab) drag(selector string, from, to float64) {
	tb.t.Helper()
	tb.do(runScript(fmt.Sprintf("document.querySelector(%q).scrollIntoView({block: 'center'})", selector)))
	at := evaluate[struct{ X, Y, W, H float64 }](tb, fmt.Sprintf(`(() => {
		const r = document.querySelector(%q).getBoundingClientRect();
		return {X: r.x, Y: r.y, W: r.width, H: r.height} })()`, selector))
	y := at.Y + at.H/3
	left := chromedp.ButtonLeft
	tb.do(
		chromedp.MouseEvent(input.DispatchMouseEventTypeMousePressed, at.X+from*at.W, y, left, chromedp.ClickCount(1)),
		chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, at.X+(from+to)/2*at.W, y, left),
		chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, at.X+to*at.W, y, left),
		chromedp.MouseEvent(input.DispatchMouseEventTypeMouseReleased, at.X+to*at.W, y, left, chromedp.ClickCount(1)),
	)
}

// selectOption selects a value in a filter's drop-down list.
func selectOption(filter, value string) chromedp.Action[chromedp.Void] {
	return runScript(fmt.Sprintf(
		"{ const f = document.getElementById(%q); f.value = %q; f.dispatchEvent(new Event('input')); }",
		filter, value))
}

// runScript runs JavaScript.
func runScript(script string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := chromedp.Evaluate[any](script)(ctx, t)
		return err
	})
}

// countColors returns the number of distinct colors in a canvas.
func (tb *tab) countColors(selector string) int {
	return evaluate[int](tb, fmt.Sprintf(`(() => { const c = document.querySelector(%q);
		const image = c.getContext('2d').getImageData(0, 0, c.width, c.height);
		return new Set(new Uint32Array(image.data.buffer)).size })()`,
		selector))
}

func TestBrowserShowsAnOKRun(t *testing.T) {
	t.Parallel()
	b := openReport(t, render(t, sampleRun(checker.OK)))
	b.waitDrawn()
	require.Equal(t,
		[]string{"header", "summary", "timeline", "latency", "operators", "faults", "regions", "checks", "run"},
		b.visibleSections())
	require.Equal(t, "OK", b.text(".badge"))
	b.requireFits("report-ok")
	require.Empty(t, b.consoleErrors())
}

// TestBrowserBeginsAnOKRunWithItsPlots checks that the plots fit on the first screen, and that a long wait
// leaves most of their width to the load.
func TestBrowserBeginsAnOKRunWithItsPlots(t *testing.T) {
	t.Parallel()
	const width, height = 1280, 900
	b := openReport(t, render(t, waitingRun()))
	b.do(chromedp.EmulateViewport(width, height))
	b.waitDrawn()
	b.await(`(() => {
		const canvas = document.querySelector('#panel-latency canvas');
		return canvas.width === canvas.clientWidth })()`)
	require.Equal(t, []string{"panel-leaders", "panel-changes", "panel-faults", "panel-throughput", "panel-latency"},
		evaluate[[]string](b, `[...document.querySelectorAll('.panel')]
			.filter((n) => n.getBoundingClientRect().bottom <= innerHeight).map((n) => n.id)`))

	opening := b.text("#stretch")
	b.drag("#panel-throughput canvas", .5, .9)
	b.await(fmt.Sprintf("document.querySelector('#stretch').textContent !== %q", opening))
	from, to := b.visibleRange()
	require.InDelta(t, 9.5, from, .5)
	require.InDelta(t, 19, to, .5)
	require.Empty(t, b.consoleErrors())
}

// TestBrowserShowsAFailure checks that the report of a failure shows the violations first, followed
// by all other sections.
func TestBrowserShowsAFailure(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.FAIL)
	b := openReport(t, render(t, d))
	b.waitDrawn()
	require.Equal(t,
		[]string{
			"header", "violations", "about", "story", "summary",
			"timeline", "latency", "operators", "faults", "regions", "checks", "run",
		},
		b.visibleSections())
	require.Equal(t, "FAIL", b.text(".badge"))
	require.Contains(t, browsertest.FirstScreen(t, b.ctx), "wrong response")
	for _, panel := range []string{"nodes", "leaders", "faults", "throughput", "latency", "clients", "operators"} {
		require.Greater(t, b.countColors("#panel-"+panel+" canvas"), 4, panel)
	}
	b.requireFits("report-fail")
	require.Empty(t, b.consoleErrors())
}

// TestBrowserClosesAllThatFollowsTheSteps also checks that the steps lead to the timeline, whose axis
// stays in view.
func TestBrowserClosesAllThatFollowsTheSteps(t *testing.T) {
	t.Parallel()
	b := loadReport(t, render(t, sampleWithLogs(checker.FAIL)))
	b.do(chromedp.EmulateViewport(1366, 768))
	b.waitDrawn()
	require.Equal(t, []string{"header", "violations"}, b.visibleSections())
	require.Less(t, evaluate[int](b, "document.body.scrollHeight"), 3*768)

	b.do(chromedp.Click(chromedp.CSS(".first .show")))
	require.Equal(t, []string{"header", "violations", "summary", "timeline", "logs"}, b.visibleSections())
	b.do(runScript("document.querySelector('#panel-nodes').scrollIntoView()"))
	edges := func(id string) struct{ Top, Left, Right float64 } {
		return evaluate[struct{ Top, Left, Right float64 }](b,
			fmt.Sprintf("document.querySelector('#panel-%s canvas').getBoundingClientRect().toJSON()", id))
	}
	axis, nodes := edges("axis"), edges("nodes")
	require.Positive(t, axis.Top)
	require.Less(t, axis.Top, nodes.Top)
	require.Equal(t, nodes.Left, axis.Left)
	require.Equal(t, nodes.Right, axis.Right)
	require.Empty(t, b.consoleErrors())
}

func TestBrowserClosesTheLanesAndTablesOfAnOKRun(t *testing.T) {
	t.Parallel()
	b := loadReport(t, render(t, sampleWithLogs(checker.OK)))
	b.waitDrawn()
	require.Equal(t, []string{"header", "summary", "run"}, b.visibleSections())
}

func TestBrowserShowsPorcupineVisualization(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sampleRun(checker.FAIL)
	require.NotEmpty(t, d.Violations[0].Picture)
	b := openReport(t, render(t, d))
	b.waitDrawn()
	require.Zero(t, countPixels(b.screenshot("", "#violations"), porcupineBlue))
	b.do(chromedp.Click(chromedp.CSS(".porcupine summary")), chromedp.ScrollIntoView(chromedp.CSS("iframe")))
	require.Eventually(t,
		func() bool { return countPixels(b.screenshot("report-porcupine", "#violations"), porcupineBlue) > 1000 },
		browsertest.Timeout, 50*time.Millisecond, "pixels in porcupine's color")
	require.Empty(t, b.consoleErrors())
}

// TestBrowserZooms checks the visible time range of a 20-second run after zooming and panning with
// buttons, keys and the mouse.
func TestBrowserZooms(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sampleRun(checker.FAIL)
	d.History.Ops[len(d.History.Ops)-1].Return = 20 * second // the workload fills the run
	b := openReport(t, render(t, d))
	b.waitDrawn()
	requireRange := func(from, to float64) {
		t.Helper()
		b.await(fmt.Sprintf(`(() => {
			const [a, b] = document.querySelector('#stretch').textContent.split(' to ').map(parseFloat);
			return Math.abs(a - %g) < .1 && Math.abs(b - %g) < .1 })()`, from, to))
	}
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	requireRange(0, 20)
	b.do(chromedp.Click(chromedp.CSS(".first .show")))
	b.await(`!document.querySelector('#stretch').textContent.startsWith('0')`)
	from, to := b.visibleRange()
	require.Less(t, to-from, 1., "the button zooms in on the violation")
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	requireRange(0, 20)
	before := b.screenshot("", "#panel-clients")
	b.do(chromedp.Click(chromedp.CSS("#in")))
	requireRange(5, 15)
	require.NotEqual(t, before, b.screenshot("report-zoomed", "#panel-clients"), "the drawing must follow the zoom")
	b.do(chromedp.Click(chromedp.CSS("#in")))
	requireRange(7.5, 12.5)
	b.do(chromedp.Click(chromedp.CSS("#out")))
	requireRange(5, 15)

	b.do(chromedp.Focus(chromedp.CSS("#panel-clients canvas")), chromedp.KeyEvent(kb.ArrowRight))
	requireRange(6, 16)
	b.do(chromedp.KeyEvent("+"))
	requireRange(8.5, 13.5)
	b.do(chromedp.KeyEvent("0"))
	requireRange(0, 20)

	b.drag("#overview", .25, .75)
	requireRange(5, 15)
	b.drag("#panel-nodes canvas", .5, .9)
	// The label gutter takes up some of the width.
	b.await(`(() => {
		const [a, b] = document.querySelector('#stretch').textContent.split(' to ').map(parseFloat);
		return a > 8 && b < 14.5 && b > a })()`)
	b.do(runScript("scrollTo(0, document.querySelector('#timeline').offsetTop - 300)"),
		chromedp.DoubleClick(chromedp.CSS("#panel-nodes canvas")))
	requireRange(0, 20)
	b.drag("#panel-latency canvas", .546, .768) // a half and three quarters of the part beside the gutter
	requireRange(10, 15)
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	requireRange(0, 20)
	require.Empty(t, b.consoleErrors())
}

// TestBrowserOpensOnTheWorkload checks a run that continues long after its 19 seconds of operations.
func TestBrowserOpensOnTheWorkload(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.OK)
	d.Virtual = 60 * time.Second
	b := openReport(t, render(t, d))
	b.waitDrawn()
	opening := b.text("#stretch")
	_, to := b.visibleRange()
	require.InDelta(t, 19, to, .5)

	b.do(chromedp.Click(chromedp.CSS("#out")), chromedp.Click(chromedp.CSS("#out")))
	b.await(`/^0\.0+ s to 60\.0+ s$/.test(document.querySelector('#stretch').textContent)`)
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	b.await(fmt.Sprintf("document.querySelector('#stretch').textContent === %q", opening))
	require.Empty(t, b.consoleErrors())
}

func TestBrowserShowsAViolationOnTheTimeline(t *testing.T) {
	t.Parallel()
	d := sampleRun(checker.FAIL)
	b := openReport(t, render(t, d))
	b.waitDrawn()
	from, to := span(&d.Violations[0]).from, span(&d.Violations[0]).to
	shownFrom, shownTo := b.visibleRange()
	require.LessOrEqual(t, shownFrom, from.Seconds())
	require.GreaterOrEqual(t, shownTo, to.Seconds())
	require.Less(t, shownTo-shownFrom, 5*to.Sub(from).Seconds()+1)
	require.Equal(t, d.Violations[0].Key, evaluate[string](b, "document.querySelector('#key').value"))
	require.Regexp(t, fmt.Sprintf(`^%d operations of the counterexample, among \d+ on x$`, len(d.Violations[0].Ops)),
		b.text("#shown"))
	b.screenshot("report-violation-zoomed", "")
	require.Empty(t, b.consoleErrors())
}

// TestBrowserFilters checks that the key, client, region and kind filters combine, and that the fit
// button clears them.
func TestBrowserFilters(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sampleRun(checker.FAIL)
	b := openReport(t, render(t, d))
	b.waitDrawn()
	all := len(d.History.Ops)
	requireShown := func(keep func(o *checker.Op) bool) {
		t.Helper()
		n := 0
		for i := range d.History.Ops {
			if keep(&d.History.Ops[i]) {
				n++
			}
		}
		require.Less(t, n, all)
		want := fmt.Sprintf("%s of %s operations", formatCount(n), formatCount(all))
		b.await(fmt.Sprintf("document.querySelector('#shown').textContent === %q", want))
	}
	b.do(chromedp.Click(chromedp.CSS("#fit")), chromedp.SendKeys(chromedp.CSS("#key"), "x"))
	requireShown(func(o *checker.Op) bool { return o.Key == "x" })
	b.do(selectOption("client", "3"))
	requireShown(func(o *checker.Op) bool { return o.Key == "x" && o.Client == 3 })
	b.screenshot("report-filtered", "")
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	b.await(fmt.Sprintf("document.querySelector('#shown').textContent === %q",
		fmt.Sprintf("%s of %s operations", formatCount(all), formatCount(all))))
	b.do(selectOption("region", "1003"))
	requireShown(func(o *checker.Op) bool { return o.Region == 1003 })
	b.do(selectOption("kind", "put"))
	requireShown(func(o *checker.Op) bool { return o.Region == 1003 && o.Kind == checker.Put })
	require.Equal(t, "writereadfailedunknownunder faultsno requests", b.text("#rates"))
	require.Empty(t, b.consoleErrors())
}

func TestBrowserTooltip(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sampleRun(checker.FAIL)
	b := openReport(t, render(t, d))
	b.waitDrawn()
	b.do(chromedp.Click(chromedp.CSS(".first .show")))
	b.await(`!document.querySelector('#stretch').textContent.startsWith('0')`)
	b.do(runScript(`(() => {
		const canvas = document.querySelector('#panel-clients canvas'), box = canvas.getBoundingClientRect();
		for (let y = 2; y < box.height - 20; y += 4) for (let x = 110; x < box.width; x += 3) {
			canvas.dispatchEvent(new PointerEvent('pointermove',
				{clientX: box.x + x, clientY: box.y + y, bubbles: true}));
			if (document.querySelector('#tip').textContent.includes('counterexample')) return;
		}
	})()`))
	require.Regexp(t, `^c\d  (get|put) x.* → .*\nat 1\d\.\d+ s, .*\nregion 1003\npart of a counterexample$`,
		b.text("#tip"))
	require.True(t, evaluate[bool](b, "!document.querySelector('#tip').hidden"))
}

func TestBrowserCopies(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sampleRun(checker.FAIL)
	b := openReport(t, render(t, d))
	b.waitDrawn()
	b.do(chromedp.Click(chromedp.CSS(".issue .copy")))
	b.await(`document.querySelector('.issue .copy').textContent === 'Copied'`)
	b.do(chromedp.Click(chromedp.CSS(".replay .copy")))
	b.await(`document.querySelector('.copy').textContent === 'Copied'`)
	// Paste the copied text.
	b.do(chromedp.Click(chromedp.CSS("#fit")), chromedp.Focus(chromedp.CSS("#key")),
		chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
			_, err := cdp.Call(ctx, t, input.DispatchKeyEvent, input.DispatchKeyEventParams{
				Type:      input.DispatchKeyEventTypeKeyDown,
				Key:       "v",
				Code:      "KeyV",
				Modifiers: int64(chromedp.ModifierCtrl),
				Commands:  []string{"paste"},
			})
			return err
		}))
	b.await(`document.querySelector('#key').value === 'go run ./cmd/ordeal replay out/register-7'`)
	require.Empty(t, b.consoleErrors())
}

// TestBrowserShowsALargeRun checks that 100,000 operations are drawn without a DOM element for
// each.
func TestBrowserShowsALargeRun(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	page := render(t, largeRun(100_000))
	b := openReport(t, page)
	b.waitDrawn()
	require.Equal(t, "100\u202f000 of 100\u202f000 operations", b.text("#shown"))
	require.Less(t, evaluate[int](b, "document.querySelectorAll('*').length"), 2000)
	t.Logf("%d KiB; drawn %.0f ms after the page was requested", len(page)>>10,
		evaluate[float64](b, "window.performance.getEntriesByName('drawn')[0].startTime"))
	b.screenshot("report-large", "")
	require.Empty(t, b.consoleErrors())
}

// TestBrowserLogsErrors checks that page errors appear in the console log, which the other
// tests rely on.
func TestBrowserLogsErrors(t *testing.T) {
	t.Parallel()
	page := strings.Replace(render(t, sampleRun(checker.FAIL)), "</body>",
		`<script>bugInThePage()</script><img src="http://localhost/forbidden"></body>`, 1)
	b := openReport(t, page)
	b.waitDrawn()
	for _, want := range []string{"bugInThePage", "forbidden"} {
		require.Contains(t, b.consoleErrors(), want)
	}
}

// TestBrowserCorruptTimeline checks that corrupt timeline data produces a message and
// does not affect the rest of the page.
func TestBrowserCorruptTimeline(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	page := strings.Replace(render(t, sampleRun(checker.FAIL)), `id="packed">"`, `id="packed">"AAAA`, 1)
	b := openReport(t, page)
	b.await(`document.body.textContent.includes('The timeline cannot be drawn')`)
	require.Equal(t, "FAIL", b.text(".badge"))
	require.Contains(t, b.visibleSections(), "violations")
	require.NotEmpty(t, b.consoleErrors())
}

// porcupineBlue is the color of operations in porcupine's visualization. The rest of the page does
// not use it.
var porcupineBlue = color.RGBA{R: 0x42, G: 0xd1, B: 0xf5, A: 0xff}

// countPixels returns the number of pixels of the given color.
func TestBrowserShowsLogs(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	b := openReport(t, render(t, sampleWithLogs(checker.FAIL)))
	b.waitDrawn()
	require.Contains(t, b.visibleSections(), "logs")
	b.do(runScript("document.querySelector('.first .show').click()"))
	b.await(`document.querySelector('#lines li') && !document.querySelector('#stretch').textContent.startsWith('0')`)
	from, to := b.visibleRange()
	b.await(fmt.Sprintf(`[...document.querySelectorAll('#lines time')].map((t) => parseFloat(t.textContent))
			.every((t) => t >= %g && t <= %g)`, from-.01, to+.01))
	b.do(selectOption("region", "1003"), selectOption("node", "s2"))
	b.await(`[...document.querySelectorAll('#lines li')].every((l) => l.textContent.includes('s2region 1003'))`)
	b.requireFits("report-logs")
	b.do(selectOption("log-text", "no such line"))
	b.await(`!document.querySelector('#lines li')`)
	b.do(selectOption("log-text", "LINE"))
	b.await(`!!document.querySelector('#lines li')`)
	b.do(selectOption("level", "error"))
	b.await(`!document.querySelector('#lines li')`)
	require.Empty(t, b.consoleErrors())
}

func TestBrowserDrawsTheMessages(t *testing.T) {
	t.Parallel()
	d, _ := twoLeaders()
	b := openReport(t, render(t, d))
	// Each arrow is described by the lanes at its ends, as the browser has laid them out.
	const arrows = `document.querySelector('.failure .diagram summary').click(),
	[...document.querySelectorAll('.failure .diagram[open] .message')].map((row) => {
		const lanes = [...row.ownerSVGElement.querySelectorAll('.who')];
		const middle = (e) => { const box = e.getBoundingClientRect(); return (box.left + box.right) / 2; };
		const laneAt = (x) => lanes.find((lane) => Math.abs(middle(lane) - x) < 6)?.textContent ?? 'nowhere';
		const line = row.querySelector('line').getBoundingClientRect(), head = middle(row.querySelector('path'));
		const tail = Math.abs(line.left - head) > Math.abs(line.right - head) ? line.left : line.right;
		const text = row.querySelector('.text');
		const fits = text.getBoundingClientRect().right <= row.ownerSVGElement.getBoundingClientRect().right;
		return laneAt(tail) + ' to ' + laneAt(head) + ': ' + text.textContent + (fits ? '' : ' (clipped)');
	})`
	require.Equal(t, []string{
		"s1 to s3: region 7: MsgHeartbeat term 5 (2 times, until 0.600 s)",
		"s2 to nowhere: region 7: MsgVote term 6 index 30 logterm 5 [the link is cut]",
		"s2 to s3: region 7: MsgVote term 6 index 30 logterm 5",
		"s2 to s3: region 7: MsgApp term 6",
	}, evaluate[[]string](b, arrows))
	require.NotEqual(t, "none",
		evaluate[string](b, `getComputedStyle(document.querySelector('.failure .lost line')).strokeDasharray`))
	text := evaluate[string](b, `document.body.innerText`)
	for _, want := range []string{"campaigned", "debug out/register-7", "story out/register-7"} {
		require.Contains(t, text, want)
	}
	require.Empty(t, b.consoleErrors())
}

func countPixels(picture image.Image, of color.Color) int {
	r, g, b, a := of.RGBA()
	n := 0
	for y := picture.Bounds().Min.Y; y < picture.Bounds().Max.Y; y++ {
		for x := picture.Bounds().Min.X; x < picture.Bounds().Max.X; x++ {
			if pr, pg, pb, pa := picture.At(x, y).RGBA(); pr == r && pg == g && pb == b && pa == a {
				n++
			}
		}
	}
	return n
}

func TestMain(m *testing.M) {
	defer browsertest.Close()
	m.Run()
}
