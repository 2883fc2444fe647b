package etcd

import (
	"context"
	"errors"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/checker"
)

// corruptionProperty is violated if etcd's own comparison of its members fails.
var corruptionProperty = checker.Property{
	Title: "corruption alarm",
	Text:  "The server's own checks find no corrupt member.",
}

// isCorruption reports whether etcd itself has raised an alarm for a corrupt member.
func isCorruption(a *pb.AlarmMember) bool {
	return a.Alarm == pb.AlarmType_CORRUPT && a.MemberID != absentMember
}

// checkAlarms returns a *checker.Violation if etcd has found a corrupt member.
func checkAlarms(alarms []*pb.AlarmMember) error {
	if i := slices.IndexFunc(alarms, isCorruption); i >= 0 {
		return violation(corruptionProperty, "etcd reports member %x as corrupt", alarms[i].MemberID)
	}
	return nil
}

// alarmErrors lists the errors of requests during an alarm.
var alarmErrors = []string{"etcdserver: mvcc: database space exceeded", "etcdserver: corrupt cluster"}

// alarmPatience is the number of such errors after which a client clears the alarms.
const alarmPatience = 8

// noteAlarm is called for each error in alarmErrors. An alarm stops all writes until an operator
// clears it. Clients play that role, because a workload can exhaust the quota at any time.
func (c admin) noteAlarm(ctx context.Context) {
	c.alarmFailures++
	if c.alarmFailures%alarmPatience == 0 {
		operator := &client{addr: c.addr, auth: c.auth}
		defer operator.Close()
		_ = operator.admin().clearAlarms(withAccount(ctx, root)) // repeated after further errors
	}
}

// clearAlarms deactivates all alarms, except for corruption that etcd has found. It first frees
// space on the members that have exceeded their quota.
func (c admin) clearAlarms(ctx context.Context) error {
	active, err := c.maintenance().Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
	failures := []error{err}
	for _, a := range slices.DeleteFunc(active.GetAlarms(), isCorruption) {
		if a.MemberID != absentMember {
			_ = c.freeSpace(ctx, a.MemberID) // a member that still lacks space raises the alarm again
		}
		deactivate := &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID, Alarm: a.Alarm}
		_, err := c.maintenance().Alarm(ctx, deactivate)
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// freeSpace compacts the history and defragments a member, unless that has been removed.
func (c admin) freeSpace(ctx context.Context, id uint64) error {
	members, err := c.members(ctx, false /* linearizable */)
	if err != nil {
		return err
	}
	urls := memberWithID(members, id).GetClientURLs()
	if len(urls) == 0 {
		return nil
	}
	full := &client{addr: strings.TrimPrefix(urls[0], "http://"), auth: c.auth}
	defer full.Close()
	if err := full.Do(ctx, nil, "compact"); err != nil {
		return err
	}
	return full.Do(ctx, nil, "defragment")
}
