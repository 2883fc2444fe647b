package secret

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync" //tidy:sync the runs of a search, and the readers of their nodes' output

	"ordeal/internal/xslices"
)

// Hidden stands for a literal that was masked or left out.
const Hidden = "***"

// Lengths of secrets, in bytes.
const (
	// LengthMin is the length of the shortest secret that is masked on its own.
	LengthMin = 4
	// distinctiveMin is the length of the shortest distinctive secret.
	distinctiveMin = 6
)

// pattern is one form of a secret.
type pattern struct {
	// text has at least LengthMin bytes.
	text string
	// mask replaces text.
	mask string
	// distinctive is set if text does not occur by coincidence.
	distinctive bool
	// cutMin is the length below which a start of text is too common to be the rest of a secret.
	cutMin int
}

// set holds secrets. The zero value is empty.
type set struct {
	// mu guards the other fields.
	mu sync.RWMutex
	// patterns holds the patterns by their first LengthMin bytes.
	patterns map[string][]pattern
	// starts marks the first two bytes of each pattern, which spares most lookups.
	starts [256][256]bool
	// settings holds the secret settings, each as name=value.
	settings []string
	// tooShort holds the names of the variables whose values are too short to be masked.
	tooShort []string
	// originals maps the texts of AddWithheld to their originals, or to themselves if they have several.
	originals map[string]string
}

// process holds the secrets of this process.
var process set

// ordinaryPattern matches ordinary words and numbers, which may occur in Ordeal's own output.
var ordinaryPattern = regexp.MustCompile(`^([A-Z]?[a-z _./:-]+|[A-Z]{1,12}|[\d.:]{1,21}[a-zA-Z]{0,3})$`)

// isDistinctive reports whether a text is unlikely to occur by coincidence.
func isDistinctive(text string) bool {
	return len(text) >= distinctiveMin && !ordinaryPattern.MatchString(text)
}

// add adds a secret with its encodings, unless it is shorter than LengthMin.
func (s *set) add(value, mask string) {
	if len(value) < LengthMin {
		return
	}
	distinctive := isDistinctive(value)
	for _, once := range escapings(value) {
		for _, twice := range escapings(once) { // as in an error that quotes a JSON response
			s.insert(pattern{text: twice, mask: mask, distinctive: distinctive})
		}
	}
	for _, text := range append(base64Forms(value), hex.EncodeToString([]byte(value))) {
		s.insert(pattern{text: text, mask: mask, distinctive: len(text) >= distinctiveMin})
	}
	for _, text := range byteLists(value) {
		s.insert(pattern{text: text, mask: mask, distinctive: distinctive, cutMin: longWordMin})
	}
}

// byteLists returns the forms in which languages print the bytes of a value, without any brackets.
func byteLists(value string) (forms []string) {
	for _, f := range []struct{ format, separator string }{
		{format: "%d", separator: " "},      // Go's %v
		{format: "%d", separator: ","},      // JSON, JavaScript and Erlang
		{format: "%d", separator: ", "},     // Rust, Java and Python
		{format: "0x%02x", separator: ", "}, // Go's %#v
		{format: "%02x", separator: " "},    // Go's % x, and a buffer of Node.js
		{format: "%02X", separator: " "},
		{format: "%02X"},
		{format: `\x%02x`},
	} {
		item := func(b byte) string { return fmt.Sprintf(f.format, b) }
		forms = append(forms, xslices.Join([]byte(value), f.separator, item))
	}
	return forms
}

// escapings returns a text, and its distinct forms in URLs, JSON, Go and HTML.
func escapings(text string) []string {
	unquote := func(quoted string) string { return quoted[1 : len(quoted)-1] }
	asJSON, _ := json.Marshal(text)       // cannot fail
	decoded, _ := url.QueryUnescape(text) // "" unless the text is valid in a URL
	forms := []string{
		text,
		cmp.Or(decoded, text),
		url.QueryEscape(text),
		strings.ReplaceAll(url.QueryEscape(text), "+", "%20"),
		url.PathEscape(text),
		(&url.URL{Path: text}).EscapedPath(),
		url.User(text).String(),
		unquote(string(asJSON)),
		unquote(strconv.Quote(text)),
		unquote(strconv.QuoteToASCII(text)),
		strings.ReplaceAll(text, "/", `\/`),
		html.EscapeString(text),
		strings.ReplaceAll(html.EscapeString(text), "&#34;", "&quot;"),
		strings.Join(strings.Fields(text), " "),
	}
	slices.Sort(forms)
	return slices.Compact(forms)
}

// base64Forms returns the characters that a value determines within a longer text in base64, as in
// basic authentication. They depend on the value's offset in its group of three bytes.
func base64Forms(value string) (forms []string) {
	const groupBytes, groupCharacters = 3, 4
	for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		for offset := range groupBytes {
			text := encoding.EncodeToString(append(make([]byte, offset), value...))
			from := encoding.EncodedLen(offset)
			to := (offset + len(value)) * groupCharacters / groupBytes
			forms = append(forms, text[from:to], text[from:])
		}
	}
	return forms
}

// insert adds a pattern, unless its text is too short or already has a mask.
func (s *set) insert(p pattern) {
	if len(p.text) < LengthMin {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	start := p.text[:LengthMin]
	if slices.ContainsFunc(s.patterns[start], func(other pattern) bool { return other.text == p.text }) {
		return
	}
	if s.patterns == nil {
		s.patterns = map[string][]pattern{}
	}
	s.patterns[start] = append(s.patterns[start], p)
	s.starts[start[0]][start[1]] = true
}

// isEmpty reports whether there is nothing to mask.
func (s *set) isEmpty() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.patterns) == 0
}

// Text masks the secrets in free text, such as an error or a line of a log.
func Text(text string) string { return process.mask(text, true /* isFree */) }

// Bytes is Text for the contents of a text file.
func Bytes(text []byte) []byte { return []byte(Text(string(text))) }

// mask replaces the secrets in text, including those that overlap. isFree is set for free text,
// such as a log line. In any other text, which may be a name that Ordeal reads back, only
// distinctive secrets are replaced.
func (s *set) mask(text string, isFree bool) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.patterns) == 0 {
		return text
	}
	var out strings.Builder
	done := 0 // the bytes of text that out covers
	for i := 0; i+LengthMin <= len(text); i++ {
		if !s.starts[text[i]][text[i+1]] {
			continue
		}
		if n, mask := s.longestAt(text, i, isFree); n > 0 && i+n > done {
			out.WriteString(text[done:max(done, i)])
			out.WriteString(mask)
			done = i + n
		}
	}
	if done == 0 {
		return text
	}
	return out.String() + text[done:]
}

// longestAt returns the length and the mask of the longest secret at index i, or 0. The caller holds
// s.mu.
func (s *set) longestAt(text string, i int, isFree bool) (length int, mask string) {
	for _, p := range s.patterns[text[i:i+LengthMin]] {
		n := LengthMin
		for n < len(p.text) && i+n < len(text) && text[i+n] == p.text[n] {
			n++
		}
		var matches bool
		if n == len(p.text) {
			matches = p.distinctive || (isFree && isBoundary(text, i) && isBoundary(text, i+n))
		} else {
			matches = isFree && p.cutAt(n, text[i+n:])
		}
		if matches && n > length {
			length, mask = n, p.mask
		}
	}
	return length, mask
}

// escapeAtEnd matches a text that ends with an escaped character, such as \n or %3D.
var escapeAtEnd = regexp.MustCompile(`(\\[nrt]|(%|\\x|\\u00)[[:xdigit:]]{2})$`)

// isBoundary reports whether index i of text is outside of a word or a number.
func isBoundary(text string, i int) bool {
	if i == 0 || i == len(text) || !isAlphanumeric(text[i-1]) || !isAlphanumeric(text[i]) {
		return true
	}
	return escapeAtEnd.MatchString(text[max(0, i-len(`\u0000`)):i])
}

// isAlphanumeric reports whether c is a letter or a digit of ASCII.
func isAlphanumeric(c byte) bool {
	return ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}

// cutAt reports whether the first n bytes of p, followed by rest, are what shortening a text has left of
// the secret. Without an ellipsis, they might also be an ordinary word at the end of a quotation or a line.
func (p pattern) cutAt(n int, rest string) bool {
	if n < p.cutMin {
		return false
	}
	if strings.HasPrefix(p.mask, p.text[:LengthMin]) {
		return false // the pattern begins with a name, which is no secret
	}
	unquoted := strings.TrimLeft(rest, `\"`)
	if strings.HasPrefix(unquoted, "…") || strings.HasPrefix(unquoted, "...") {
		return true
	}
	endsHere := rest == "" || rest[0] == '\n' || unquoted != rest
	return endsHere && (n >= longWordMin || isDistinctive(p.text[:n]))
}

// AddWithheld records that a text, which is fit for files, stands for a piece of the user's configuration.
// A [Writer] shows that original instead, with only its secrets masked.
func AddWithheld(text, original string) { process.addWithheld(text, original) }

// addWithheld implements AddWithheld.
func (s *set) addWithheld(text, original string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.originals == nil {
		s.originals = map[string]string{}
	}
	if other, ok := s.originals[text]; ok && other != original {
		original = text
	}
	s.originals[text] = original
}

// restore replaces the texts of AddWithheld with their originals.
func (s *set) restore(text string) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, withheld := range slices.Sorted(maps.Keys(s.originals)) {
		text = strings.ReplaceAll(text, withheld, s.originals[withheld])
	}
	return text
}

// Writer returns a writer that masks free text for w, which must be the user's terminal; see
// [AddWithheld]. It buffers nothing, so each write must be a whole message.
func Writer(w io.Writer) io.Writer { return writer{w} }

// writer is the result of Writer.
type writer struct{ w io.Writer }

// Write implements io.Writer.
func (w writer) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.w, Text(process.restore(string(text)))); err != nil {
		return 0, err
	}
	return len(text), nil
}
