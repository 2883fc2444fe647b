// Package catalog has the faults: it partitions the network, kills nodes, damages disks, transfers
// leaders, changes members, and splits and merges regions. Package fault explains how to write one.
//
// Each fault belongs to a variant, such as split/batch, and each variant to a [Family], such as
// split. [Families] lists them all. The code of a family is in the files of its name. For example,
// split.go declares the syntax of a split, generates one, and forces it.
//
// A fault selects nodes and regions by indexes. To aim one at a node or a region that is known, use the
// functions of aim.go, such as [PowerLoss] and [Isolation].
//
// The tests of this package run schedules and steps against a fake cluster, and so also cover the
// runner, the table and the injector.
package catalog
