// Package recovery removes failed stores from a cluster, and makes the regions that have lost their
// majority serve again. Like TiKV's online unsafe recovery, it gives up the writes that only the
// failed stores had.
//
// TiKV repairs such a region in place, by forcing a leader and removing the lost peers in several
// rounds. This package replaces the region instead. No group ever breaks a rule of Raft, so package
// raft needs no recovery mode, and a delayed message of the old group finds no recipient.
//
// # Protocol
//
// An attempt is a two-phase commit. The caller coordinates it, and PD decides its outcome:
//
//  1. PD verifies that the failed stores are silent, and numbers the attempt.
//  2. Every remaining store suspends its replicas and reports them.
//  3. The caller makes a plan from the reports, and every store saves that plan.
//  4. PD commits the attempt, and turns the failed stores into tombstones.
//  5. Each store learns of the commit from PD, executes the plan in one batch, and resumes.
//
// The caller may stop at any point. Before step 4, the attempt times out, and the stores resume
// unchanged. After it, they finish without the caller. The number of the committed attempt becomes
// the cluster's generation. Stores ignore messages from other generations, which excludes both the
// failed stores and the delayed messages of the regions that have ended.
//
// # Plan
//
// A region that can still elect a leader is left alone. Any other region is replaced by a new one,
// with a new ID and a version above all earlier ones. Its only voter adopts the data of the most
// advanced surviving replica, and PD then adds the other replicas. A range without a surviving
// replica gets an empty region.
//
// Survivors may disagree about region boundaries, because they lag behind splits and merges by
// different amounts. The plan therefore chooses a replica for each range of keys rather than for
// each region. This is well defined because every split and merge raises the version of the
// regions that hold a key, so that versions order all the states of that key.
//
// The chosen replica also applies the entries that it does not know to be committed, because its
// commit index was not durable. Its log includes the entries that an unapplied CommitMerge has
// carried to its store.
//
// # Costs
//
//   - Healthy regions pause too, and one that is merging with a damaged region is replaced as well.
//   - A transaction can lose its writes in one range and keep those in another.
//   - A survivor that also lost power may lose the writes that followed a merge which it had not
//     synced.
package recovery
