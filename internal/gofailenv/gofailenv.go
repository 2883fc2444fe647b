// Package gofailenv hides gofail's environment variables from gofail.
//
// gofail reads them while it is initialized, before any code that imports it can run. GOFAIL_HTTP
// opens a listener without authentication, and an invalid GOFAIL_FAILPOINTS ends the process.
//
// This package must therefore be initialized first. Of the packages whose imports are initialized,
// Go always takes the one whose path sorts first. gofail has to wait for net/http, and so for
// packages below "vendor/" that need package os themselves. Import nothing but os here.
package gofailenv

import "os"

// Names lists gofail's environment variables.
var Names = []string{"GOFAIL_HTTP", "GOFAIL_FAILPOINTS"}

// hidden holds the value that each of Names had when the process started.
var hidden = hide()

func hide() (values []string) {
	for _, name := range Names {
		values = append(values, os.Getenv(name))
		_ = os.Unsetenv(name) // cannot fail for a valid name
	}
	return values
}

// Restore sets the variables again, for child processes such as a server under test. Only a package
// that imports gofail may call it, since gofail is then initialized.
func Restore() {
	for i, name := range Names {
		if hidden[i] != "" {
			_ = os.Setenv(name, hidden[i]) // cannot fail for a value from the environment
		}
	}
}
