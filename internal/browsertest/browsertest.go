//go:build slow || long

// Package browsertest opens pages in a headless browser for tests. It works with any Chromium;
// tools/browser.sh installs one on Debian.
//
// The package and the tests that use it need -tags=slow, so that the quick tests do not compile the
// browser's protocol.
package browsertest

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// browserNames lists the executable names to search for.
var browserNames = []string{"chromium", "chromium-browser", "google-chrome-stable", "google-chrome", "chrome"}

// Timeout bounds the duration of one test. A test takes a few seconds, but starting a browser on a
// busy machine takes much longer.
const Timeout = 2 * time.Minute

// Screen describes an emulated display.
type Screen struct {
	// Name identifies the screen in failures and in the names of screenshots.
	Name string
	// Width is the width of the viewport in pixels.
	Width int64
	// Height is the height of the viewport in pixels.
	Height int64
	// Dark makes the browser prefer the dark color scheme.
	Dark bool
	// Touch emulates a mobile device with a touch screen.
	Touch bool
}

// Desktop is the default screen.
var Desktop = Screen{Name: "1400", Width: 1400, Height: 900}

// screens lists the screens on which every page is checked. Without -tags=long, only the screens at
// even indexes are used, so those must include each width and end with Desktop.
var screens = []Screen{
	{Name: "phone", Width: 390, Height: 844, Touch: true},
	{Name: "800", Width: 800, Height: 900},
	{Name: "800-dark", Width: 800, Height: 900, Dark: true},
	{Name: "1400-dark", Width: 1400, Height: 900, Dark: true},
	Desktop,
}

// sharedBrowser is the browser shared by all tests in the process, because starting one takes
// longer than most tests.
var sharedBrowser struct {
	once sync.Once
	// ctx is the parent of each test's context.
	ctx context.Context
	// err is the error, if any, with which the browser failed to start.
	err error
	// stop ends the browser and removes its files. It is nil until the browser is started.
	stop func()
}

// Close stops the browser, if one was started. A package that calls Open must call Close from
// TestMain.
func Close() {
	if sharedBrowser.stop != nil {
		sharedBrowser.stop()
	}
}

// startBrowser starts the executable at path and records the result in sharedBrowser.
func startBrowser(path string) {
	// The browser's temporary files include sockets, whose paths must be short.
	temp, err := os.MkdirTemp("", "page")
	if err != nil {
		sharedBrowser.err = err
		return
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(path),
		chromedp.NoSandbox,
		chromedp.DisableGPU,
		chromedp.UserDataDir(filepath.Join(temp, "user")),
		chromedp.Env("TMPDIR="+temp),
		chromedp.WSURLReadTimeout(Timeout),
	)
	ctx, stop := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, cancel := chromedp.NewContext(ctx)
	sharedBrowser.ctx = ctx
	sharedBrowser.stop = func() {
		cancel()
		stop()
		_ = os.RemoveAll(temp) // a browser that is slow to exit may still write there
	}
	sharedBrowser.err = chromedp.Do(ctx)
}

// Open loads a page on Desktop, in a window that is closed when the test ends. If no browser is
// installed, it skips the test, or fails it if the environment variable CI is "true".
func Open(t *testing.T, address string, options ...chromedp.ContextOption) context.Context {
	t.Helper()
	path := findBrowser(t)
	sharedBrowser.once.Do(func() { startBrowser(path) })
	require.NoError(t, sharedBrowser.err)
	ctx, cancel := context.WithTimeout(sharedBrowser.ctx, Timeout)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx, options...)
	t.Cleanup(cancel)
	emulateScreen(t, ctx, Desktop)
	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(address)))
	return ctx
}

// emulateScreen applies the size, touch support and color scheme of s to the open page.
func emulateScreen(t *testing.T, ctx context.Context, s Screen) {
	t.Helper()
	scheme := "light"
	if s.Dark {
		scheme = "dark"
	}
	setTouch := func(m *emulation.SetDeviceMetricsOverrideParams, touch *emulation.SetTouchEmulationEnabledParams) {
		m.Mobile = s.Touch
		touch.Enabled = s.Touch
	}
	require.NoError(t, chromedp.Do(ctx,
		chromedp.EmulateViewport(s.Width, s.Height, setTouch),
		commandAction(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		}),
	))
}

// OnScreens renders the open page on a phone and at 800 and 1,400 pixels in light and dark mode,
// ending with Desktop. On each screen the page must fit, follow the color scheme, and pass check,
// which may be nil. Screenshots are saved to the directory in ORDEAL_SCREENSHOTS, if set. Without
// -tags=long, each width is used once.
func OnScreens(t *testing.T, ctx context.Context, name string, check func(Screen)) {
	t.Helper()
	for i := 0; i < len(screens); i += testutil.Size(2, 1) {
		s := screens[i]
		emulateScreen(t, ctx, s)
		// Wait for three frames, so that the page has reacted to the new screen.
		Eval[bool](t, ctx, "new Promise((f) => "+
			"requestAnimationFrame(() => requestAnimationFrame(() => requestAnimationFrame(() => f(true)))))")
		if dir := os.Getenv("ORDEAL_SCREENSHOTS"); dir != "" {
			picture, err := chromedp.Run(ctx, chromedp.FullScreenshot(100))
			require.NoError(t, err)
			require.NoError(t, os.MkdirAll(dir, 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name+"-"+s.Name+".png"), picture, 0o644))
		}
		require.LessOrEqual(t, Eval[int64](t, ctx, "document.documentElement.scrollWidth"), s.Width,
			"%s is wider than %s", name, s.Name)
		light := Eval[bool](t, ctx,
			`getComputedStyle(document.body).backgroundColor.match(/\d+/g).every((n) => n > 127)`)
		require.Equal(t, !s.Dark, light, "background of %s on %s", name, s.Name)
		if check != nil {
			check(s)
		}
	}
}

// Eval evaluates a JavaScript expression and returns its value. If the value is a promise, it is
// awaited.
func Eval[T any](t *testing.T, ctx context.Context, expression string) T {
	t.Helper()
	result, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	require.NoError(t, err, expression)
	return result
}

// Await waits until a JavaScript expression is true, or until Timeout expires.
func Await(t *testing.T, ctx context.Context, expression string) {
	t.Helper()
	_, err := chromedp.Run(ctx, chromedp.Poll[bool](expression,
		chromedp.WithPollingInterval(20*time.Millisecond), chromedp.WithPollingTimeout(0)))
	require.NoError(t, err, expression)
}

// commandAction returns an action that sends a command to the browser and discards the response.
func commandAction[P, R any](c cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, c, params)
		return err
	})
}

// findBrowser returns the path of a browser. If there is none, it ends the test as Open describes.
func findBrowser(t *testing.T) string {
	t.Helper()
	for _, name := range browserNames {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	const missing = "no browser found: install Chromium (on Debian, run tools/browser.sh)"
	if os.Getenv("CI") == "true" {
		t.Fatal(missing)
	}
	t.Skip(missing)
	return ""
}
