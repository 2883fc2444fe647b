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

// open loads a report in a headless browser.
func open(t *testing.T, page string) *tab {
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

func (b *tab) logError(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.console = append(b.console, text)
}

// consoleErrors returns the errors that the browser has logged so far.
func (b *tab) consoleErrors() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.console, "\n")
}

func (b *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	require.NoError(b.t, chromedp.Do(b.ctx, actions...), "%s", b.consoleErrors())
}

// evaluate evaluates a JavaScript expression and returns its value.
func evaluate[T any](b *tab, expression string) T {
	b.t.Helper()
	answer, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	require.NoError(b.t, err, "%s: %s", expression, b.consoleErrors())
	return answer
}

// await waits until an expression is true. Only the test's own timeout applies.
func (b *tab) await(expression string) {
	b.t.Helper()
	_, err := chromedp.Run(b.ctx, chromedp.Poll[bool](expression, chromedp.WithPollingInterval(20*time.Millisecond), chromedp.WithPollingTimeout(0)))
	require.NoError(b.t, err, "%s: %s", expression, b.consoleErrors())
}

// drawn waits until the timeline has been drawn.
func (b *tab) drawn() {
	b.t.Helper()
	b.await(`document.querySelector('#stretch')?.textContent.includes(' to ')`)
}

// parts returns the visible sections of the page, from top to bottom.
func (b *tab) parts() []string {
	return evaluate[[]string](b, `[...document.querySelectorAll('header, section')].filter((n) => n.getBoundingClientRect().height > 0)
		.sort((a, b) => a.getBoundingClientRect().top - b.getBoundingClientRect().top).map((n) => n.id || n.tagName.toLowerCase())`)
}

func (b *tab) text(selector string) string {
	return evaluate[string](b, fmt.Sprintf("document.querySelector(%q).textContent", selector))
}

// stretch returns the visible time range, in seconds.
func (b *tab) stretch() (from, to float64) {
	b.t.Helper()
	_, err := fmt.Sscanf(b.text("#stretch"), "%f s to %f s", &from, &to)
	require.NoError(b.t, err)
	return from, to
}

// shot takes a screenshot of the selected element, or of the whole page if selector is empty. It
// saves the image in the directory ORDEAL_SCREENSHOTS, if that is set.
func (b *tab) shot(name, selector string) image.Image {
	b.t.Helper()
	take := chromedp.FullScreenshot(100)
	if selector != "" {
		take = chromedp.Screenshot(chromedp.CSS(selector))
	}
	buf, err := chromedp.Run(b.ctx, take)
	require.NoError(b.t, err)
	if dir := os.Getenv("ORDEAL_SCREENSHOTS"); dir != "" && name != "" {
		require.NoError(b.t, os.MkdirAll(dir, 0o755))
		require.NoError(b.t, os.WriteFile(filepath.Join(dir, name+".png"), buf, 0o644))
	}
	picture, err := png.Decode(bytes.NewReader(buf))
	require.NoError(b.t, err)
	return picture
}

// drag drags the mouse across an element. from and to are fractions of its width.
func (b *tab) drag(selector string, from, to float64) {
	b.t.Helper()
	b.do(run(fmt.Sprintf("document.querySelector(%q).scrollIntoView({block: 'center'})", selector)))
	at := evaluate[struct{ X, Y, W, H float64 }](b, fmt.Sprintf(`(() => { const r = document.querySelector(%q).getBoundingClientRect();
		return {X: r.x, Y: r.y, W: r.width, H: r.height} })()`, selector))
	y := at.Y + at.H/3
	left := chromedp.ButtonLeft
	b.do(
		chromedp.MouseEvent(input.DispatchMouseEventTypeMousePressed, at.X+from*at.W, y, left, chromedp.ClickCount(1)),
		chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, at.X+(from+to)/2*at.W, y, left),
		chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, at.X+to*at.W, y, left),
		chromedp.MouseEvent(input.DispatchMouseEventTypeMouseReleased, at.X+to*at.W, y, left, chromedp.ClickCount(1)),
	)
}

// choose selects a value in a filter's drop-down list.
func choose(filter, value string) chromedp.Action[chromedp.Void] {
	return run(fmt.Sprintf("{ const f = document.getElementById(%q); f.value = %q; f.dispatchEvent(new Event('input')); }", filter, value))
}

// run runs JavaScript.
func run(script string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := chromedp.Evaluate[any](script)(ctx, t)
		return err
	})
}

// painted returns the number of distinct colors in a canvas.
func (b *tab) painted(selector string) int {
	return evaluate[int](b, fmt.Sprintf(`(() => { const c = document.querySelector(%q);
		return new Set(new Uint32Array(c.getContext('2d').getImageData(0, 0, c.width, c.height).data.buffer)).size })()`, selector))
}

func TestBrowserShowsAnOKRun(t *testing.T) {
	t.Parallel()
	b := open(t, render(t, sample(checker.OK)))
	b.drawn()
	require.Equal(t, []string{"header", "timeline", "latency", "moves", "faults", "regions", "checks", "run"}, b.parts())
	require.Equal(t, "OK", b.text(".badge"))
	b.requireFits("report-ok")
	require.Empty(t, b.consoleErrors())
}

// TestBrowserShowsAFailure checks that the report of a failure shows the violations first, followed
// by all other sections.
func TestBrowserShowsAFailure(t *testing.T) {
	t.Parallel()
	d := sample(checker.FAIL)
	b := open(t, render(t, d))
	b.drawn()
	require.Equal(t, []string{"header", "violations", "timeline", "latency", "moves", "faults", "regions", "checks", "run"}, b.parts())
	require.Equal(t, "FAIL", b.text(".badge"))
	require.Equal(t, len(d.Violations[0].Ops), evaluate[int](b, "document.querySelectorAll('.first .drawn g').length"))
	require.Equal(t, 1, evaluate[int](b, "document.querySelectorAll('.first .drawn g.subject').length"))
	for _, panel := range []string{"faults", "river", "clients", "moves"} {
		require.Greater(t, b.painted("#panel-"+panel+" canvas"), 4, panel)
	}
	for _, plot := range []string{"latency", "throughput"} {
		require.Greater(t, b.painted("#plot-"+plot+" canvas"), 4, plot)
	}
	b.requireFits("report-fail")
	require.Empty(t, b.consoleErrors())
}

func TestBrowserShowsPorcupineVisualization(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sample(checker.FAIL)
	require.NotEmpty(t, d.Violations[0].Picture)
	b := open(t, render(t, d))
	b.drawn()
	require.Zero(t, count(b.shot("", "#violations"), porcupineBlue))
	b.do(chromedp.Click(chromedp.CSS(".porcupine summary")), chromedp.ScrollIntoView(chromedp.CSS("iframe")))
	require.Eventually(t, func() bool { return count(b.shot("report-porcupine", "#violations"), porcupineBlue) > 1000 },
		browsertest.Timeout, 50*time.Millisecond, "pixels in porcupine's color")
	require.Empty(t, b.consoleErrors())
}

func TestBrowserZooms(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	b := open(t, render(t, sample(checker.FAIL)))
	b.drawn()
	requireStretch := func(from, to float64) {
		t.Helper()
		b.await(fmt.Sprintf(`(() => { const [a, b] = document.querySelector('#stretch').textContent.split(' to ').map(parseFloat);
			return Math.abs(a - %g) < .1 && Math.abs(b - %g) < .1 })()`, from, to))
	}
	from, to := b.stretch()
	require.Less(t, to-from, 1., "the page opens at the violation")
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	requireStretch(0, 20)
	before := b.shot("", "#panel-clients")
	b.do(chromedp.Click(chromedp.CSS("#in")))
	requireStretch(5, 15)
	require.NotEqual(t, before, b.shot("report-zoomed", "#panel-clients"), "the drawing must follow the zoom")
	b.do(chromedp.Click(chromedp.CSS("#in")))
	requireStretch(7.5, 12.5)
	b.do(chromedp.Click(chromedp.CSS("#out")))
	requireStretch(5, 15)

	b.do(chromedp.Focus(chromedp.CSS("#panel-clients canvas")), chromedp.KeyEvent(kb.ArrowRight))
	requireStretch(6, 16)
	b.do(chromedp.KeyEvent("+"))
	requireStretch(8.5, 13.5)
	b.do(chromedp.KeyEvent("0"))
	requireStretch(0, 20)

	b.drag("#overview", .25, .75)
	requireStretch(5, 15)
	b.drag("#panel-faults canvas", .5, .9)
	// The label gutter takes up some of the width.
	b.await(`(() => { const [a, b] = document.querySelector('#stretch').textContent.split(' to ').map(parseFloat); return a > 8 && b < 14.5 && b > a })()`)
	b.do(run("scrollTo(0, document.querySelector('#timeline').offsetTop - 300)"), chromedp.DoubleClick(chromedp.CSS("#panel-faults canvas")))
	requireStretch(0, 20)
	b.drag("#plot-latency .u-over", .5, .75)
	requireStretch(10, 15)
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	requireStretch(0, 20)
	require.Empty(t, b.consoleErrors())
}

func TestBrowserShowsAViolationOnTheTimeline(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sample(checker.FAIL)
	b := open(t, render(t, d))
	b.drawn()
	b.do(chromedp.Click(chromedp.CSS(".first .show")))
	from, to := span(&d.Violations[0])
	b.await(`!document.querySelector('#stretch').textContent.startsWith('0')`)
	shownFrom, shownTo := b.stretch()
	require.LessOrEqual(t, shownFrom, from.Seconds())
	require.GreaterOrEqual(t, shownTo, to.Seconds())
	require.Less(t, shownTo-shownFrom, 5*to.Sub(from).Seconds()+1)
	require.Equal(t, d.Violations[0].Key, evaluate[string](b, "document.querySelector('#key').value"))
	require.Regexp(t, fmt.Sprintf(`^%d operations of the counterexample, among \d+ on x$`, len(d.Violations[0].Ops)), b.text("#shown"))
	b.shot("report-violation-zoomed", "")
	require.Empty(t, b.consoleErrors())
}

func TestBrowserFilters(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sample(checker.FAIL)
	b := open(t, render(t, d))
	b.drawn()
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
		want := fmt.Sprintf("%s of %s operations", grouped(n), grouped(all))
		b.await(fmt.Sprintf("document.querySelector('#shown').textContent === %q", want))
	}
	b.do(chromedp.Click(chromedp.CSS("#fit")), chromedp.SendKeys(chromedp.CSS("#key"), "x"))
	requireShown(func(o *checker.Op) bool { return o.Key == "x" })
	b.do(choose("client", "3"))
	requireShown(func(o *checker.Op) bool { return o.Key == "x" && o.Client == 3 })
	b.shot("report-filtered", "")
	b.do(chromedp.Click(chromedp.CSS("#fit")))
	b.await(fmt.Sprintf("document.querySelector('#shown').textContent === %q", fmt.Sprintf("%s of %s operations", grouped(all), grouped(all))))
	b.do(choose("region", "1003"))
	requireShown(func(o *checker.Op) bool { return o.Region == 1003 })
	b.do(choose("kind", "put"))
	requireShown(func(o *checker.Op) bool { return o.Region == 1003 && o.Kind == checker.Put })
	require.Equal(t, "get okput okcas okfailedunknown", b.text("#rates"))
	require.Empty(t, b.consoleErrors())
}

func TestBrowserTooltip(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sample(checker.FAIL)
	b := open(t, render(t, d))
	b.drawn()
	b.do(chromedp.Click(chromedp.CSS(".first .show")))
	b.await(`!document.querySelector('#stretch').textContent.startsWith('0')`)
	b.do(run(`(() => {
		const canvas = document.querySelector('#panel-clients canvas'), box = canvas.getBoundingClientRect();
		for (let y = 2; y < box.height - 20; y += 4) for (let x = 110; x < box.width; x += 3) {
			canvas.dispatchEvent(new PointerEvent('pointermove', {clientX: box.x + x, clientY: box.y + y, bubbles: true}));
			if (document.querySelector('#tip').textContent.includes('counterexample')) return;
		}
	})()`))
	require.Regexp(t, `^c\d  (get|put) x.* → .*\nat 1\d\.\d+ s, .*\nregion 1003\npart of a counterexample$`, b.text("#tip"))
	require.True(t, evaluate[bool](b, "!document.querySelector('#tip').hidden"))
}

func TestBrowserCopies(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	d := sample(checker.FAIL)
	b := open(t, render(t, d))
	b.drawn()
	b.do(chromedp.Click(chromedp.CSS(".copy")))
	b.await(`document.querySelector('.copy').textContent === 'Copied'`)
	// Paste the copied text.
	b.do(chromedp.Click(chromedp.CSS("#fit")), chromedp.Focus(chromedp.CSS("#key")), chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Key: "v",
			Code: "KeyV", Modifiers: int64(chromedp.ModifierCtrl), Commands: []string{"paste"}})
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
	page := render(t, large(100_000))
	b := open(t, page)
	b.drawn()
	require.Equal(t, "100\u202f000 of 100\u202f000 operations", b.text("#shown"))
	require.Less(t, evaluate[int](b, "document.querySelectorAll('*').length"), 2000)
	t.Logf("%d KiB; drawn %.0f ms after the page was requested", len(page)>>10, evaluate[float64](b, "window.performance.getEntriesByName('drawn')[0].startTime"))
	b.shot("report-large", "")
	require.Empty(t, b.consoleErrors())
}

// TestBrowserLogsErrors checks that page errors appear in the console log, which the other
// tests rely on.
func TestBrowserLogsErrors(t *testing.T) {
	t.Parallel()
	page := strings.Replace(render(t, sample(checker.FAIL)), "</body>", `<script>bugInThePage()</script><img src="http://localhost/forbidden"></body>`, 1)
	b := open(t, page)
	b.drawn()
	for _, want := range []string{"bugInThePage", "forbidden"} {
		require.Contains(t, b.consoleErrors(), want)
	}
}

// TestBrowserCorruptTimeline checks that corrupt timeline data produces a message and
// does not affect the rest of the page.
func TestBrowserCorruptTimeline(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	page := strings.Replace(render(t, sample(checker.FAIL)), `id="packed">"`, `id="packed">"AAAA`, 1)
	b := open(t, page)
	b.await(`document.body.textContent.includes('The timeline cannot be drawn')`)
	require.Equal(t, "FAIL", b.text(".badge"))
	require.Contains(t, b.parts(), "violations")
	require.NotEmpty(t, b.consoleErrors())
}

// porcupineBlue is the color of operations in porcupine's visualization. The rest of the page does
// not use it.
var porcupineBlue = color.RGBA{0x42, 0xd1, 0xf5, 0xff}

// count returns the number of pixels of the given color.
func count(picture image.Image, of color.Color) int {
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
