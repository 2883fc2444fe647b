package daemon

import (
	_ "embed" // for the page
	"io"
	"net/http"
	"strings"

	"ordeal/internal/webstyle"
)

var (
	//go:embed page.html
	pageText string
	//go:embed page.js
	pageScript string
)

// page is the HTML status page. It polls and shows the cluster's view, heat map and diagnosis, and
// lets the user start operators.
var page = strings.NewReplacer("/* base */", webstyle.CSS, "/* script */", pageScript).Replace(pageText)

// servePage serves the status page.
func servePage(w http.ResponseWriter, _ *http.Request) {
	// Other sites must not embed the page in a frame, where they could trick a user into clicking a
	// button.
	w.Header().Set("Content-Security-Policy",
		"default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; "+
			"connect-src 'self'; frame-ancestors 'none'")
	_, _ = io.WriteString(w, page) // the client may have disconnected
}
