// Package testutil contains helpers shared by the tests of several packages: certificates, test
// binaries with planted bugs, and test sizes. Helpers that start stores or browsers have their own
// packages, so that other tests build quickly.
package testutil
