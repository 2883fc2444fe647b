// Package report renders the result of a run as one self-contained HTML page ([Write]), and a
// failure also as a bug report in Markdown ([Issue]). Its only input is a [Data], so it draws a run
// of any system, and a history that another tool has recorded.
//
// # A failure
//
// A run has hundreds of faults and thousands of requests, of which a failure needs a few. The page
// of a failed run therefore begins with at most twelve numbered steps: the counterexample of the
// first violation (steps.go), and the faults and changes (steps_causes.go) that have touched its
// path (path.go), or that shrinking has proved necessary. The picture, the bug report and the
// terminal ([Data.StepLines]) all use the same numbers.
//
// The picture has a card for each step (drawing.go), and a lane for each node, with its roles and
// its faults (drawing_lanes.go). Below it, diagrams show the messages of the requests and those
// around the other steps (diagram.go), and the story lists all that concerned the failed objects (story.go).
//
// # Where a split is drawn
//
// A split arrives in the [RegionHistory] as one [Change] of the kind world.RegionSplit, and as a
// new [Range] for each of its parts. It is drawn in up to three places:
//
//   - The leader map shows the key space over time, with each region as a band in the color of its
//     leader. A split divides a band. newLeaderMap in leader_map.go computes the bands from the
//     ranges, and page/leaders.js paints them.
//   - The strips below that map have a mark for each change. packChanges in timeline.go selects the
//     changes, and changesPanel in page/lanes.js paints them.
//   - If the split has touched the failed keys, it becomes a step (changeCauses in
//     steps_causes.go), and so a card of the picture (addCause in drawing.go).
//
// Leader transfers, conf changes and merges take the same way.
//
// # The page
//
// The verdict and the violations are plain HTML (view.go, page/*.tmpl), so they can be read without
// JavaScript. The timeline, with which the page of a passing run begins, is packed into the page
// (timeline.go) and painted on canvases (page/*.js). With an element for each of 100,000
// operations, a browser would take too long to load it. Every list is bounded, and the page reports
// what it omits. Equal data yield equal pages.
package report
