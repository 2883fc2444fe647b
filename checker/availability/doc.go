// Package availability decides whether a system has served its clients when it had to. The decision
// is one function, [Check], of the histories and the record of faults.
//
// The rule: while a connected quorum of a key's replicas has been unimpaired for longer than a
// limit, each kind of request that the system serves at all must succeed, on each key and through
// each unimpaired node that promises it.
//
// The only evidence is requests that were really sent. Check proceeds in three stages:
//
//  1. One pass over each history finds the streaks of failures in each class of requests. A class
//     is a kind of request, either on one key or on all, and either through one node or through all
//     (streak.go).
//  2. The record of faults gives the periods in which a class had to be served (effects.go,
//     health.go, requirement.go, stretches.go).
//  3. A streak is a violation if it outlasts the limit within one such period (judge.go).
//
// For example, n1 of three nodes is killed at 10 s, and the limit is 12 s. Deletes of the key k
// fail through n2 from 10.1 s on. That streak is no violation yet, so [Result.Pending] lists the
// request. The caller keeps n1 down and repeats it. If it succeeds, the streak has ended. If it
// still fails after 22.1 s, the streak is a violation, however many other requests have succeeded.
//
// An excuse has a cause and a bound. It follows from the size of an impairment (effects.go) and
// from its place (requirement.go): the follower of a healthy leader matters only for the quorum.
// While a quorum stays untouched, each other voter renews the limit at most once (stretches.go).
//
// A history in which too little has succeeded proves nothing, even without a limit (successes.go).
// docs/decisions/verdicts.md gives the reasons for these rules.
package availability
