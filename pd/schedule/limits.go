package schedule

// Limits restricts the operators that run concurrently. A quarter of OperatorsMax and of
// OperatorsPerStoreMax is reserved for repairs and for the administrator.
type Limits struct {
	// OperatorsMax is the maximum number of operators in total. Operators that only transfer
	// leadership do not count.
	OperatorsMax int
	// OperatorsPerStoreMax is the maximum number of those operators that involve one store.
	OperatorsPerStoreMax int
	// LeaderTransfersMax is the maximum number of operators that only transfer leadership.
	LeaderTransfersMax int
	// LeaderTransfersPerStoreMax is the maximum number of such transfers from or to one store.
	LeaderTransfersPerStoreMax int
}

// limitGroup is a group of operators that share a limit. Moving a peer loads disks and the network
// until its data is copied, whereas a leader transfer is one message. With a common limit, leader
// transfers would wait for moves while stores are being balanced, which is when they are needed
// most. TiKV's PD does the same: operators that only transfer leadership have their own limit, and
// store limits count only added and removed peers.
type limitGroup uint8

const (
	groupMoves     limitGroup = iota // operators that add or remove peers, or split or merge regions
	groupTransfers                   // operators that only transfer leadership
	groupCount
)

// limitGroup returns the limit group of o.
func (o *Operator) limitGroup() limitGroup {
	for _, step := range o.Steps {
		if _, ok := step.(TransferLeader); !ok {
			return groupMoves
		}
	}
	return groupTransfers
}

// String returns the plural name of the group's operators, for use in messages.
func (g limitGroup) String() string {
	if g == groupTransfers {
		return "leader transfers"
	}
	return "operators"
}

// repairReserveDivisor reserves 1/repairReserveDivisor of the slots for moves, rounded down, for
// repairs. A move may take minutes, and canceling it would waste its snapshot.
const repairReserveDivisor = 4

// forGroup returns the limits for a new operator of a group and a priority, in total and per store.
// The running operators count toward them whatever their priority.
func (l Limits) forGroup(group limitGroup, priority Priority) (all, perStore int) {
	if group == groupTransfers {
		return l.LeaderTransfersMax, l.LeaderTransfersPerStoreMax
	}
	all, perStore = l.OperatorsMax, l.OperatorsPerStoreMax
	if priority < PriorityRepair {
		all -= all / repairReserveDivisor
		perStore -= perStore / repairReserveDivisor
	}
	return all, perStore
}

// groupCounts counts the operators of a limit group, in total and per store.
type groupCounts struct {
	total    int
	perStore map[uint64]int
}

func (c *groupCounts) add(o *Operator) {
	c.total++
	for _, store := range o.stores() {
		c.perStore[store]++
	}
}

func (c *groupCounts) remove(o *Operator) {
	c.total--
	for _, store := range o.stores() {
		c.perStore[store]--
		if c.perStore[store] == 0 {
			delete(c.perStore, store)
		}
	}
}
