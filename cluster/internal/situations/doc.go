// Package situations counts the combinations of circumstances that a run has reached. Bugs hide in
// the rare combinations, and the counts show which ones runs lack. No verdict depends on them.
//
// Unlike a coverage state, a situation is not declared. It is derived from the events of several
// nodes, and its name consists of one value for each of its dimensions, joined by slashes.
package situations
