package workloads

// atomicity tracks whether the keys of a group were always written atomically. Batches are atomic,
// and so is a range deletion within one region. If a split has divided the group, a deletion has
// two parts. Once the regions merge again, a batch can land between those parts, and from then on
// the group may legitimately appear torn. The number of parts is known only when a deletion ends,
// so reports of torn reads are deferred until then.
type atomicity struct {
	// deleting counts the deletions in progress. multiPart is set once a deletion had, or may have
	// had, several parts.
	deleting int
	cut      bool
	// torn holds the torn reads observed during deletions.
	torn []string
}

// atomicityOf returns the atomicity tracker of a group. Clients that do not share a KeySet cannot see
// each other's deletions, so for them the batch workload is unsuitable if regions split and merge
// again.
func (s *KeySet) atomicityOf(g group) *atomicity {
	w := s.groups[g.prefix]
	if w == nil {
		w = &atomicity{}
		s.groups[g.prefix] = w
	}
	return w
}

// seen records a torn read and returns those that are now known to be violations.
func (w *atomicity) seen(torn string) (certain []string) {
	w.torn = append(w.torn, torn)
	return w.settle()
}

// deleted records the end of a deletion, which was atomic if whole is set. It returns the torn
// reads that are now known to be violations.
func (w *atomicity) deleted(whole bool) (certain []string) {
	w.deleting--
	w.cut = w.cut || !whole
	return w.settle()
}

func (w *atomicity) settle() (certain []string) {
	switch {
	case w.cut:
		w.torn = nil
	case w.deleting == 0:
		certain, w.torn = w.torn, nil
	}
	return certain
}
