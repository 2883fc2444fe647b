// Package webstyle provides the style sheet shared by all pages: reports, run lists, nightly
// summaries and cluster dashboards. Each page embeds a copy, so that it is a single file that works
// offline.
package webstyle

import _ "embed" // for the style sheet

// CSS is the style sheet. A page appends its own rules to it.
//
//go:embed base.css
var CSS string
