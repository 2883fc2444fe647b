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
//  2. The record of faults gives the periods in which a class had to be served (package health,
//     requirement.go, stretches.go).
//  3. A streak is a violation if it outlasts the limit within one such period (judge.go).
//
// For example, n1 of three nodes is killed at 10 s, and the limit is 12 s. Deletes of the key k
// fail through n2 from 10.1 s on. That streak is no violation yet, so [Result.Pending] lists the
// request. The caller keeps n1 down and repeats it. If it succeeds, the streak has ended. If it
// still fails after 22.1 s, the streak is a violation, however many other requests have succeeded.
//
// An excuse has a cause and a bound. It follows from the size of an impairment and
// from its place (requirement.go): the follower of a healthy leader matters only for the quorum.
// While a quorum stays untouched, each other voter renews the limit at most once (stretches.go).
//
// A history in which too little has succeeded proves nothing, even without a limit (successes.go).
//
// # Why these rules
//
// One success must not stand for the whole service, or a server in which a third of the keys have
// no failover would pass. And if any fault near an outage excused it, a millisecond on a follower's
// disk would hide a minute without service. TestHarmlessFaultsExcuseNothing adds such faults to
// failed records, which must still fail.
//
// These rules keep the check from accusing a correct system:
//
//   - A restarted node gets the time for a recovery. A cut or a pause gets its own length again,
//     for exponential backoff.
//   - The limit begins anew when a voter that may lead becomes impaired, because the new leader may
//     have failed too.
//   - A leader may keep its role with a bad disk, clock or link to the clients. Such an impairment
//     of a voter that may lead suspends the limit, unless the system tolerates its size. If that
//     voter was not seen to lead, the excuse lacks evidence, and the result is INCONCLUSIVE.
//   - A node that has never served a request may refuse them all, as a witness does.
//   - A request of an impaired client, or to an impaired node, is no evidence.
//   - Each node must serve only if the history shows nodes serving one key in turns. A timeout is
//     never a valid refusal.
//   - A third of the limit without a waiting request ends an outage, because the system may have
//     served in between.
//   - Requests may fail by chance, as in conflicts, so an outage needs many consecutive errors or
//     several timeouts.
//   - A transaction needs other keys, so it must succeed only while all shards have a quorum.
//   - A region whose majority needs a voter that has missed its split also needs the quorum of its
//     parent, which must send that split.
//   - A kind of request that never succeeds may be described wrongly, so the result is
//     INCONCLUSIVE.
package availability
