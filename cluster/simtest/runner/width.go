package runner

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
	"golang.org/x/sys/unix"

	"ordeal/checker"
	"ordeal/harness"
)

// usualWidth is how wide a line may be where nobody knows how wide the terminal is; widthMin is what a table needs.
const (
	usualWidth = 120
	widthMin   = 40
)

// lineEnd is where a line ends, with the blanks before it.
var lineEnd = regexp.MustCompile(` +\n`)

// headlineLines is how many lines the headline of a failure takes at most.
const headlineLines = 4

// FailureLines says how a run is not OK, in whole words and lines of at most width characters.
func FailureLines(w io.Writer, verdict checker.Verdict, about string, width int) string {
	about = text.WrapSoft(Fit(fmt.Sprintf("%s %s", verdict, about), headlineLines*width), width)
	about = strings.TrimRight(lineEnd.ReplaceAllString(about, "\n"), " ")
	return strings.Replace(about, string(verdict), harness.Coloured(w, verdict), 1)
}

// Fit cuts a line that is wider than a terminal.
func Fit(line string, width int) string { return text.Snip(line, width, "…") }

// Width is how many characters fit into a line of f.
func Width(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil || size.Col == 0 {
		return usualWidth
	}
	return max(int(size.Col), widthMin)
}
