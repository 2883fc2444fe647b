// Package tuning chooses the values of a server's settings, from the seed of a run and the flag
// -set. Each value depends only on its own setting, so it survives shrinking.
package tuning
