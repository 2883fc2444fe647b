// Package fake has nodes and networks that exist only in memory, for tests. They suit
// testing/synctest.
package fake
