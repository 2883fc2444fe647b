package secret

import (
	"regexp"
	"strings"
)

var (
	// argumentPattern matches an argument, in which only a reference has white space.
	argumentPattern = regexp.MustCompile(`(?:` + referenceSyntax + `|\S)+`)
	// itemPattern is like argumentPattern for a list that may also have commas between its items.
	itemPattern = regexp.MustCompile(`(?:` + referenceSyntax + `|[^\s,])+`)
	// flagName matches a flag without a value. -pHunter2 has one.
	flagName = regexp.MustCompile(`^(--[\w.-]*|-\w|-[a-z_.-]+)$`)
	// namedValue matches NAME=VALUE, but not the padding of base64.
	namedValue = regexp.MustCompile(`(?s)^([\w.-]+)=([^=].*)$`)
	// quantity matches a number with an optional unit, an IP address, or the name of a node.
	quantity = regexp.MustCompile(
		`(?i)^((-?\d{1,11}(\.\d+)?([nuµm]?s|h|%|[kmgt]?i?b?))|(\d+[hms]){2,3}|(\d+\.){3}\d+(:\d+)?|n\d{1,2})$`)
	// version matches the version of a program.
	version = regexp.MustCompile(`^v?\d{1,4}(\.\d{1,4}){1,2}$`)
)

// Fields splits arguments at white space, except within references.
func Fields(text string) []string { return argumentPattern.FindAllString(text, -1) }

// Items is like Fields, but also splits at commas.
func Items(text string) []string { return itemPattern.FindAllString(text, -1) }

// isPlain reports whether a value is a quantity, a version or a switch.
func isPlain(value string) bool {
	return quantity.MatchString(value) || version.MatchString(value) || switchValue.MatchString(value)
}

// Withhold returns arguments with Hidden in place of their values. It keeps only the names of flags,
// switches such as "true", quantities that are not named like credentials, and values that consist of
// references. The result does not depend on the secrets of the process.
func Withhold(args []string) []string {
	public := make([]string, len(args))
	previous := ""
	for i, arg := range args {
		if m := namedValue.FindStringSubmatch(arg); m != nil {
			public[i] = m[1] + "=" + withholdValue(m[1], m[2])
		} else if flagName.MatchString(arg) {
			public[i] = arg
		} else {
			public[i] = withholdValue(previous, arg)
		}
		previous = arg
	}
	return public
}

// withholdValue returns the value of the named argument, or Hidden.
func withholdValue(name, value string) string {
	hasLiteral := literalWord.MatchString(referencePattern.ReplaceAllString(value, ""))
	if !hasLiteral || switchValue.MatchString(value) || (isPlain(value) && !credentialName.MatchString(name)) {
		return value
	}
	return Hidden
}

// urlUser matches the user and the password of a URL without a query.
var urlUser = regexp.MustCompile(`://[^/]*@`)

// WithholdURL returns a URL without its user and password, and applies Withhold to its query.
func WithholdURL(url string) string {
	url, query, hasQuery := strings.Cut(url, "?")
	url = urlUser.ReplaceAllString(url, "://")
	if !hasQuery {
		return url
	}
	return url + "?" + strings.Join(Withhold(strings.Split(query, "&")), "&")
}
