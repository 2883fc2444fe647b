// Package tuning chooses the values of a server's settings, from the seed of a run and the flag
// -set.
package tuning
