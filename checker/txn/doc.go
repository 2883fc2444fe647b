// Package txn judges transactions of several operations: whether an order of them explains what they read, at a level
// of isolation.
//
// A History is a list of transactions over lists (append, read) or over registers (write, read). Check says which
// levels it has:
//
//	strict-serializable        one transaction after the other, in an order that fits time
//	serializable               one after the other, in any order
//	strong-snapshot-isolation  each reads from one moment, not before it began, and writes at a later one; two that
//	                           overlap don't write the same key
//	snapshot-isolation         the same, but that moment may be long ago
//	causal                     who sees a transaction sees all of it, all that it had seen, and all that its client and
//	                           one's own had done before
//	read-atomic                who sees a transaction sees all of it
//	read-committed             each read by itself sees what a transaction before it had left
//	read-uncommitted           the writes of committed transactions have one order (no G0); reads may see
//	                           aborted and intermediate writes (uncommitted.go)
//
// strong-session-serializable and strong-session-snapshot-isolation are the second and the fourth, in an order that fits
// what each client did one after the other (Daudjee and Salem). weaker in level.go says which levels have which others.
//
// A transaction that failed never
// had an effect; one of unknown outcome may take effect whole at any time since it began, or never, so it counts once a
// read of somebody who counts saw it. Then what it read itself counts as well, where that is known.
//
// # Lists
//
// They are judged exactly, in time and memory linear in the history. The longest read of a key says in which order
// elements came, and every other read must be a beginning of it (lists.go). So it is known who wrote each version, who
// read it and who replaced it, which makes a graph of what must come before what, with edges between neighbouring
// versions only and time as a line of moments (edges.go). There is an order if and only if the graph has no cycle.
// With snapshots a transaction has two nodes, its begin and its commit: who replaced what it read comes after the
// begin, who read what it wrote after the commit. Snapshot isolation also asks in which order two appends came that
// nobody read; for those, and those alone, a search is needed.
//
// # Registers
//
// Reads say who wrote a value, but not in which order values came, and to find one is NP-complete. A search (search.go)
// replays an order that fits what is known, and moves what does not fit. It ends after Options.Steps; the answer is
// UNKNOWN then, never OK. Mostly it takes some twenty steps a transaction; with hundreds of clients at work on ten
// keys, thousands. Causal
// consistency and what is weaker need no search (causal.go), and what causal consistency implies about the order of
// values makes the others shorter.
//
// A value that was written to a key twice and read does not say whose it is. Then transactions are played one after the
// other (repeats.go), which decides where few of them overlap; else the answer is UNKNOWN at best.
//
// # What is wrong
//
// An anomaly has the name that people know, and that of Elle. Where it takes a cycle, a short one is found and told
// edge by edge; a contradiction between registers is first reduced to the transactions that it needs (core.go).
//
// # Sources
//
// That lists show the order of their versions, and the names of anomalies, are from Kingsbury and Alvaro, "Elle:
// Inferring Isolation anomalies from Experimental Observations" (arXiv 2003.10554); the levels and their cycles from
// Adya's thesis ("Weak Consistency", MIT 1999). What is hard to judge and what is not is shown by Biswas and Enea, "On
// the Complexity of Checking Transactional Consistency" (arXiv 1908.04509).
package txn
