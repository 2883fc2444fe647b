package secret

import (
	"cmp"
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
)

// Ordeal leaves a system's configuration out of its own output, but a server may echo any part of
// it. Masking each of its words everywhere would remove "leader" and "info" from all logs. So a value
// is masked next to its name, and elsewhere only if it is distinctive, long, or a credential.

// Gap stands for a variable in the argument of AddLiterals. No literal extends across it.
const Gap = "\x00"

// longWordMin is the length from which an ordinary word of a configuration is masked on its own.
const longWordMin = 12

// The ends of names, as regular expressions.
const (
	// passwordNames are the names whose values are secret.
	passwordNames = `pass|passwd|password|passphrase|pwd|secret`
	// credentialNames includes those whose values may also be a mode, as in auth=none.
	credentialNames = passwordNames + `|pw|pin|token|key|auth|authorization|credentials?|cookie|sig|signature`
)

var (
	// passwordName matches the name of a password.
	passwordName = regexp.MustCompile(`(?i)(` + passwordNames + `)$`)
	// credentialName matches the name of any credential.
	credentialName = regexp.MustCompile(`(?i)(` + credentialNames + `)$`)
	// credentialStart matches the text before a credential: its name as a key, a flag, the first word of
	// a line or a keyword before a quote, or else a scheme of HTTP's authentication.
	credentialStart = regexp.MustCompile(strings.ReplaceAll(
		`(?im)NAME["']? *[=:>]\s*|(?:^\s*|\s-)[\w.-]*NAME[ \t]+|(?:NAME|identified by) +\B|\b(?:bearer|basic) +`,
		"NAME", "(?:"+credentialNames+")"))
	// credentialValue matches the credential after that text. One of its groups is the value.
	credentialValue = regexp.MustCompile(
		`^(?:"((?:[^"\\\x00]|\\.)*)|'([^'\x00]*)|(?i:(?:bearer|basic|token) +)?([^\s\x00]*))`)
	// userInfo matches USER:PASSWORD@ in a URL or a data source name, or ://TOKEN@.
	userInfo = regexp.MustCompile(`://([^\s:/@\x00]+)@|([^\s:/@='"]*):([^\s/\x00][^\s\x00]*)@`)
	// literalWord matches a name or a value.
	literalWord = regexp.MustCompile(`[^\s\x00"'=:,;&?@{}\[\]()<>]+`)
	// assignment matches the start of the text after a name.
	assignment = regexp.MustCompile(`^["']? *[=:][ \t]*[^\s=]`)
	// portAndPath matches the port of a URL with a path of ordinary words.
	portAndPath = regexp.MustCompile(`^:\d{1,5}/[a-z_/-]*$`)
	// shellVariable matches a variable in a script.
	shellVariable = regexp.MustCompile(`^\$(\d?|[A-Z_]+|[a-z_]+)$`)
	// switchValue matches the values that turn something on or off.
	switchValue = regexp.MustCompile(`(?i)^(true|false|yes|no|on|off|none|null|default)$`)
)

// AddLiterals makes secrets of the values in a piece of configuration, such as a command, a URL, a
// header with its name, or a file.
func AddLiterals(text string) { process.addLiterals(withoutReferences(text)) }

// AddCredentials is like AddLiterals, but adds only passwords in URLs, and values with names such as
// "token".
func AddCredentials(text string) { process.addCredentials(withoutReferences(text)) }

// WithoutCredentials masks those values in a piece of configuration that AddCredentials would add. The
// result does not depend on the secrets of the process.
func WithoutCredentials(text string) string {
	var s set
	s.addCredentials(text)
	return s.mask(text, true /* isFree */)
}

// withoutReferences replaces each reference with a Gap, or with its value if that is too short to be
// masked without its name.
func withoutReferences(text string) string {
	return ExpandWith(text, func(value string) string {
		if value != "" && len(value) < distinctiveMin {
			return value
		}
		return Gap
	})
}

// addLiterals implements AddLiterals.
func (s *set) addLiterals(text string) {
	s.addCredentials(text)
	for line := range strings.Lines(text) {
		nameStart := -1 // the offset of the previous word, if that word can be a name
		for i, at := range literalWord.FindAllStringIndex(line, -1) {
			word := line[at[0]:at[1]]
			isName := flagName.MatchString(word) || assignment.MatchString(line[at[1]:])
			startsLine := i == 0 && strings.TrimSpace(line[:at[0]]) == ""
			isRoute := portAndPath.MatchString(line[max(0, at[0]-1):at[1]])
			if !isName && !isRoute && !isPlain(word) && !isPath(word) && !shellVariable.MatchString(word) {
				isLong := len(word) >= longWordMin && !strings.ContainsAny(word, "./")
				if isDistinctive(word) || (isLong && (!startsLine || word == strings.TrimSpace(line))) {
					s.add(word, Hidden)
				} else if nameStart >= 0 {
					s.addAfter(line[nameStart:at[0]], word)
				}
			}
			nameStart = -1
			if isName || startsLine {
				nameStart = at[0]
			}
		}
	}
}

// isPath reports whether a word begins like the path of a file.
func isPath(word string) bool { return strings.HasPrefix(strings.TrimLeft(word, "."), "/") }

// addAfter adds a secret that is masked only after the given text.
func (s *set) addAfter(before, value string) {
	s.insert(pattern{text: before + value, mask: before + Hidden})
}

// addCredentials implements AddCredentials.
func (s *set) addCredentials(text string) {
	for _, m := range userInfo.FindAllStringSubmatch(text, -1) {
		token, user, password := m[1], m[2], m[3]
		if isDistinctive(token) { // otherwise it is the name of a user
			s.add(token, Hidden)
		}
		if password != "" {
			s.add(password, Hidden)
			s.add(user+":"+password, Hidden)
		}
	}
	for _, at := range credentialStart.FindAllStringIndex(text, -1) {
		name := strings.TrimRight(text[:at[1]], "\"'=:> \t\r\n")
		start := strings.LastIndexAny(name, " \t\n\"'?&,;{<"+Gap) + 1
		m := credentialValue.FindStringSubmatch(text[at[1]:])
		value := cmp.Or(m[1], m[2], m[3])
		isFile := isPath(value) && strings.Contains(value, ".")
		if !isFile && !flagName.MatchString(m[0]) {
			s.addCredential(text[start:at[1]+len(m[0])-len(value)], value)
		}
	}
}

// addCredential adds a credential that follows the given text. The syntax around it is unknown, so
// punctuation may either belong to the value or end it.
func (s *set) addCredential(before, value string) {
	first := value
	if end := strings.IndexAny(value, `&,;"'<}`); end >= 0 {
		first = value[:end]
	}
	if switchValue.MatchString(first) || !literalWord.MatchString(value) {
		return
	}
	s.add(value, Hidden)
	s.add(first, Hidden)
	if first != "" && len(first) < LengthMin {
		s.addAfter(before, first)
	}
	if decoded, err := base64.StdEncoding.DecodeString(first); err == nil {
		_, password, _ := strings.Cut(string(decoded), ":") // of basic authentication
		s.add(password, Hidden)
	}
}

// AddSetting makes a secret of the fixed value of a setting if that is a credential. Other settings
// are part of a run's public description.
func AddSetting(name, value string) {
	if len(References(value)) > 0 || switchValue.MatchString(value) {
		return
	}
	isCredential := passwordName.MatchString(name) || (credentialName.MatchString(name) && isDistinctive(value))
	if !isCredential && !userInfo.MatchString(value) && !credentialStart.MatchString(value) {
		return
	}
	process.addCredentials(name + "=" + value)
	process.mu.Lock()
	defer process.mu.Unlock()
	process.settings = append(process.settings, name+"="+value)
}

// IsSetting reports whether AddSetting has made a secret of a setting's value.
func IsSetting(name, value string) bool {
	process.mu.RLock()
	defer process.mu.RUnlock()
	return slices.Contains(process.settings, name+"="+value)
}
