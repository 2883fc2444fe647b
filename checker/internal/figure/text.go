package figure

import (
	"math"
	"strings"
	"unicode"
)

// Font selects the typeface and the size of a text.
type Font int

// The fonts.
const (
	Plain Font = iota
	Bold
	Code
	small
)

// fonts holds the CSS class of each font, and its size in pixels.
var fonts = [...]struct {
	class string
	size  float64
}{
	Plain: {class: "plain", size: 12.5},
	Bold:  {class: "bold", size: 12.5},
	Code:  {class: "code", size: 12.5},
	small: {class: "small", size: 11},
}

// Paragraph is text in one font.
type Paragraph struct {
	Text string
	Font Font
	// Class holds further CSS classes.
	Class string
}

// boldFactor is how much wider bold letters are.
const boldFactor = 1.15

// advance estimates the width of a letter, relative to the size of its font. The reader's fonts are
// unknown, so the estimates follow DejaVu, which is the widest of the usual ones.
func (f Font) advance(r rune) float64 {
	switch {
	case r > unicode.MaxLatin1 && !strings.ContainsRune("→…–“”", r):
		return 1.3
	case f == Code:
		return 0.61
	case strings.ContainsRune(" ijlI.,:;'/|", r):
		return 0.32
	case strings.ContainsRune(`frt()[]-!"`, r):
		return 0.42
	case strings.ContainsRune("csz", r):
		return 0.55
	case strings.ContainsRune("mMW%@…", r):
		return 1
	case r != 'w' && (unicode.IsLower(r) || unicode.IsDigit(r)):
		return 0.64
	}
	return 0.84
}

// measure returns the width of a line, in pixels.
func (f Font) measure(line string) int {
	total := 0.0
	for _, r := range line {
		total += f.advance(r)
	}
	if f == Bold {
		total *= boldFactor
	}
	return int(math.Ceil(total * fonts[f].size))
}

// breakLine returns the first line of a text, which is at most limit pixels wide, and the rest. It
// breaks a word only if that fills the whole line, and then after a dot if possible.
func (f Font) breakLine(text string, limit int) (line, rest string) {
	if f.measure(text) <= limit {
		return text, ""
	}
	end := len(text)
	for i := range text {
		if i > 0 && (end == len(text) || f.measure(text[:i]) <= limit) {
			end = i
		} else if i > 0 {
			break
		}
	}
	if space := strings.LastIndexByte(text[:min(end+1, len(text))], ' '); space > 0 {
		return text[:space], text[space+1:]
	}
	if dot := strings.LastIndexByte(text[:end], '.'); dot > end/3 {
		end = dot + 1
	}
	return text[:end], text[end:]
}

// abbreviate returns text as one line of at most limit letters. Code loses its middle, because
// values and lists tend to differ at their ends.
func (f Font) abbreviate(text string, limit int) string {
	letters := []rune(strings.Join(strings.Fields(text), " "))
	switch {
	case len(letters) <= limit:
		return string(letters)
	case f == Code:
		return string(letters[:limit/2-1]) + "…" + string(letters[len(letters)-limit/2:])
	}
	start := string(letters[:limit-1])
	if space := strings.LastIndexByte(start, ' '); space > len(start)/2 {
		start = start[:space]
	}
	return start + "…"
}
