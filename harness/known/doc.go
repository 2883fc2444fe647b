// Package known describes failures that are already understood, so that a search can get past them.
//
// A [Rule] has the fields of an item of the key known in ordeal.yaml. [ParseRule] reads one from the flag
// -known, [Rule.Matches] compares it with the [Facts] of a violation, and [Suggest] proposes a rule for a
// new one. Package harness applies the rules to each violation of a run.
package known
