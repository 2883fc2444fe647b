package pd

import (
	"errors"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// A member that has lost its disk has forgotten its votes and the entries that it acknowledged, so
// it must never vote again. But it starts exactly as a new member does, and only the other members
// can know the difference. Each empty disk therefore gets a random ID, and the member waits until
// its witnesses have registered that ID. A witness registers only one disk for each member, on its
// own disk rather than in the log, because there may be no leader.
//
//   - The witnesses of a founder, which is one of the initial members, are the other founders. It
//     needs all of them, so any one that knows an earlier disk stops it.
//   - A majority of the founders suffices if all of those are waiting too, so that a new group can
//     start while a machine is down. An existing group looks the same if most of its founders start
//     without data, even if they have been removed. They then form a second group, which the stores
//     refuse because of its cluster ID.
//   - A sole founder has no witnesses. It listens for a while instead, because members that have
//     joined it would send it Raft messages.
//   - The witnesses of a joining member are the voters in its first snapshot, and it needs a
//     majority. The voters cannot change while a member is joining, so two such majorities overlap.
//
// A flag that marks the first start would be simpler, but service managers repeat the flags at
// every start. Requiring all founders for a new group would rule out a second group, but would
// delay every new cluster and every rebuild until the last machine runs.
//
// Builds before cluster version 5 ignore the record of the admission, and never respond. A founder
// then keeps waiting. A joining member needs no witnesses below that version, and relies on
// indicatesLostVotes alone.

// foundingTicks is how long a founder waits for all other founders before a majority suffices. It
// gives a running founder the time to refuse.
const foundingTicks = 2 * electionTicks

// ErrDiskRefused is the reason for which a member is fenced, unless it was removed.
var ErrDiskRefused = errors.New("the member began with an empty directory, " +
	"but its ID is already in use, so it may have lost its votes and must not rejoin")

// admission is the state of the registration of disks.
type admission struct {
	// record is the durable state.
	record *ordealpb.PDAdmission
	// responses holds the response of each witness that has registered this member's disk.
	responses map[uint64]*ordealpb.PDDisk `restart:"volatile"`
	// snapshot is the message that a joining member holds until it is admitted, or nil.
	snapshot *raft.Message `restart:"volatile"`
}

// initializeAdmission gives an empty disk its ID. A sole founder listens for an earlier group only
// if it is also configured to listen for earlier stores.
func (r *replica) initializeAdmission() {
	record := &ordealpb.PDAdmission{DiskId: max(r.nonce, 1)}
	record.Waiting = r.cfg.Join || len(r.cfg.Members) > 1 || r.cfg.BootstrapDelay > 0
	r.batch.Put(engine.PDAdmissionKey(), wire.Marshal(record))
}

// loadAdmission reads the record. A disk from a build before cluster version 5 has none, and counts
// as admitted.
func (r *replica) loadAdmission() {
	raw, _ := r.eng.Get(engine.PDAdmissionKey())
	r.admission.record = wire.MustDecode[ordealpb.PDAdmission](raw)
	if record := r.admission.record; record.GetWaiting() && !record.GetRefused() && r.version != 0 {
		// Such a build has used the disk after a rollback, and has applied entries.
		r.admission.record = &ordealpb.PDAdmission{}
	}
	r.admission.responses = map[uint64]*ordealpb.PDDisk{}
	r.fenced = r.admission.record.GetRefused()
}

// saveAdmission writes the record, and requests a sync.
func (r *replica) saveAdmission() {
	r.batch.Put(engine.PDAdmissionKey(), wire.Marshal(r.admission.record))
	r.mustSync = true
}

// isWaiting reports whether this member's disk has been neither admitted nor refused.
func (r *replica) isWaiting() bool { return r.admission.record.GetWaiting() && !r.fenced }

// isEmpty reports whether this is a joining member that has not applied its first snapshot.
func (r *replica) isEmpty() bool { return r.applied.Index == 0 }

// runsRaft reports whether this member sends and receives Raft messages. A joining member must do
// so while it waits, in order to get a snapshot.
func (r *replica) runsRaft() bool { return !r.fenced && (!r.isWaiting() || r.isEmpty()) }

// witnesses returns the members that register the disk of this waiting member.
func (r *replica) witnesses() []uint64 {
	if r.isEmpty() {
		return votersIn(r.admission.snapshot)
	}
	return r.otherVoters()
}

// otherVoters returns the voters other than this member, as of the applied index.
func (r *replica) otherVoters() []uint64 {
	voters := confState(r.members).GetVoters()
	return xslices.Filter(voters, func(id uint64) bool { return id != r.self })
}

// votersIn returns the voters of the snapshot in m, which may be nil.
func votersIn(m *raft.Message) []uint64 {
	return m.GetSnapshot().GetMetadata().GetConfState().GetVoters()
}

// awaitedWitnesses returns the witnesses that have not responded, or nil if this member is not
// waiting.
func (r *replica) awaitedWitnesses() []uint64 {
	if !r.isWaiting() {
		return nil
	}
	return xslices.Filter(r.witnesses(), func(id uint64) bool { return r.admission.responses[id] == nil })
}

// requestRegistration sends the ID of this member's disk to the given members, once it is durable.
func (r *replica) requestRegistration(members ...uint64) {
	for _, id := range members {
		index := max(r.applied.Index, r.admission.snapshot.GetSnapshot().GetMetadata().GetIndex())
		r.sendAfterSync.getOrCreate(id).RegisterDisk = &ordealpb.PDDisk{
			MemberId: r.self,
			DiskId:   r.admission.record.GetDiskId(),
			Rebuild:  uint32(index >> rebuildShift),
			Joining:  r.isEmpty(),
		}
		r.mustSync = true
	}
}

// tickAdmission repeats the requests of a waiting member, which may have been lost.
func (r *replica) tickAdmission() {
	r.admitIfRegistered()
	if r.ticks%heartbeatTicks == 0 {
		r.requestRegistration(r.awaitedWitnesses()...)
	}
}

// stepAdmission handles the request and the response in a packet, either of which may be absent.
func (r *replica) stepAdmission(from uint64, p *ordealpb.PDPacket) {
	if disk := p.GetRegisterDisk(); disk.GetMemberId() == from && r.isWitnessOf(disk) {
		r.sendAfterSync.getOrCreate(from).DiskRegistered = r.register(disk)
		r.mustSync = true
	}
	if !r.isWaiting() {
		return
	}

	resp := p.GetDiskRegistered()
	switch {
	case resp.GetDiskId() != r.admission.record.GetDiskId():
		// The sender may have joined after the founders, which may all be gone. A sender that waits
		// too must register this disk before the response admits it.
		isWaitingFounder := p.GetRegisterDisk() != nil && r.isWitnessOf(p.GetRegisterDisk())
		mayBeWitness := isWaitingFounder || len(p.GetRaft()) > 0
		if !r.isEmpty() && mayBeWitness && r.admission.responses[from] == nil {
			r.requestRegistration(from)
		}
	case resp.GetRefused():
		r.fence()
	default:
		r.admission.responses[from] = resp
		r.admitIfRegistered()
	}
}

// isWitnessOf reports whether this member can decide on a disk. A member of a lost group cannot
// decide for the group that rebuilds it, so a rebuild needs a majority of empty disks.
func (r *replica) isWitnessOf(disk *ordealpb.PDDisk) bool {
	if r.isEmpty() || r.members.GetVersion() < originOf(disk) {
		return false
	}
	return !disk.GetJoining() || !r.isWaiting()
}

// originOf returns the version of the first member list of a disk's group.
func originOf(disk *ordealpb.PDDisk) uint64 { return uint64(disk.GetRebuild()) << rebuildShift }

// register records a disk unless its member may have had another one, and returns the response.
func (r *replica) register(disk *ordealpb.PDDisk) *ordealpb.PDDisk {
	record := r.admission.record
	known := xslices.Find(record.GetOthers(), func(other *ordealpb.PDDisk) bool {
		return other.GetMemberId() == disk.GetMemberId() && other.GetRebuild() == disk.GetRebuild()
	})
	if known != nil && known.GetDiskId() == disk.GetDiskId() {
		return known
	}

	// A founder may have been admitted without a trace: by an older build, or by founders that have
	// been removed or have lost their disks since. Once the group has grown, those founders may be
	// a minority, so a founder that is merely late must be refused too.
	tracksFounders := record.GetDiskId() != 0 && r.members.GetVersion() == originOf(disk)
	if known != nil || (!disk.GetJoining() && !tracksFounders) {
		return &ordealpb.PDDisk{DiskId: disk.GetDiskId(), Refused: true}
	}

	// The disk is copied, since it may have fields of a newer build, which must not be stored.
	registered := &ordealpb.PDDisk{
		MemberId:      disk.GetMemberId(),
		DiskId:        disk.GetDiskId(),
		Rebuild:       disk.GetRebuild(),
		WitnessWaited: r.isWaiting(),
	}
	record.Others = append(record.Others, registered)
	r.saveAdmission()
	return registered
}

// isRegistered reports whether enough witnesses have registered the disk of this waiting member.
func (r *replica) isRegistered() bool {
	witnesses := r.witnesses()
	registered := len(witnesses) - len(r.awaitedWitnesses())
	if r.isEmpty() {
		return registered > len(witnesses)/2
	}

	// Both counts include this member.
	founders := 1 + len(witnesses)
	waited := 1 + xslices.Count(witnesses, func(id uint64) bool {
		return r.admission.responses[id].GetWitnessWaited()
	})
	unanimous := founders > 1 && registered == len(witnesses)
	return unanimous || (waited > founders/2 && r.ticks >= foundingTicks)
}

// admitIfRegistered ends the wait if it can.
func (r *replica) admitIfRegistered() {
	if r.isWaiting() && r.isRegistered() {
		r.admit()
	}
}

// admit lets this member take part in the group. Its votes and acknowledgments follow the record in
// the write-ahead log, so they need not wait for it.
func (r *replica) admit() {
	r.admission.record.Waiting = false
	r.saveAdmission()
	if r.isEmpty() {
		r.group.Step(r.admission.snapshot)
		r.admission.snapshot = nil
		return
	}

	r.publishStart()
	// All founders are admitted at about the same time, and would split the votes.
	if r.self == r.members.GetMembers()[0].GetId() {
		r.group.Campaign()
	}
}

// stepWithoutData handles a Raft message for a member that is waiting or empty. v is the sender's
// cluster version.
func (r *replica) stepWithoutData(m *raft.Message, v version.Version) {
	switch {
	case r.fenced:
	case r.indicatesLostVotes(m):
		r.fence()
	case !r.runsRaft():
	case r.isWaiting() && raft.KindOf(m) == raft.KindSnapshot:
		r.admission.snapshot = m
		if v < version.V5 {
			r.admit()
		}
		r.requestRegistration(r.awaitedWitnesses()...)
	default:
		m.Context = nil // the response must not confirm a ReadIndex round
		r.group.Step(m)
	}
}

// indicatesLostVotes reports whether m shows that this member, which is waiting or empty, has had
// another disk. A joining member becomes a voter only after it has acknowledged a snapshot.
func (r *replica) indicatesLostVotes(m *raft.Message) bool {
	if r.isSingleMember() {
		return true // only this member can have added the sender
	}
	switch raft.KindOf(m) {
	case raft.KindVote:
		return r.isEmpty()
	case raft.KindSnapshot:
		return r.isEmpty() && slices.Contains(votersIn(m), r.self)
	case raft.KindHeartbeat:
		// A leader caps the commit index at the last entry that this member has acknowledged.
		return m.GetCommit() > r.applied.Index
	}
	return false
}

// fence permanently stops a member that has lost its votes from taking part in the group.
func (r *replica) fence() {
	r.fenced = true
	r.admission.record.Refused = true
	r.saveAdmission()
	event.Publish(&r.cfg.Events.Fenced, event.Fenced{Store: r.id()})
}
