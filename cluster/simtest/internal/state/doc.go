// Package state holds what all parts of a simulated run of the store share. A [Run] has the
// configuration, the cluster, the observer of its events, and the violations. A [Script] adds the
// primitives from which steps and checks are written.
package state
