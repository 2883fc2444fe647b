// Package process runs a real system as Linux processes on one machine, for faults to strike: its nodes have a network,
// disks and clocks of their own, which can be hurt, and nothing of them is left when the trial ends, however it ends. It
// knows no system. What has to be known of one is an Adapter: the command that starts a node, and a client.
//
// Parts of it are packages below: sandbox is the place where all processes live and end, network joins them, disk loses
// what was not synced.
package process
