package nats

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/harness/process"
)

// setupTimeout bounds one attempt at Setup, because a cluster without a leader does not respond.
const setupTimeout = time.Second

// Setup creates the bucket if necessary.
func (c *client) Setup(ctx context.Context, _ *process.Node) error {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	// The official clients use this configuration for a bucket.
	return c.callJSON(ctx, "STREAM.CREATE."+stream, map[string]any{
		"name": stream, "subjects": []string{subject + ">"}, "storage": "file", "num_replicas": c.replicas,
		"max_msgs_per_subject": 1, "discard": "new", "allow_rollup_hdrs": true, "deny_delete": true, "allow_direct": true,
	}, nil)
}

// Ready creates the bucket if necessary and reads from it.
func (c *client) Ready(ctx context.Context, n *process.Node) error {
	err := c.Setup(ctx, n)
	if err == nil {
		_, err = c.Get(ctx, "ready")
	}
	return err
}

// Leads reports whether the client's server leads the bucket's stream.
func (c *client) Leads(ctx context.Context, _ *process.Node) (bool, error) {
	var a struct{ Cluster nats.ClusterInfo }
	err := c.callJSON(ctx, "STREAM.INFO."+stream, struct{}{}, &a)
	return a.Cluster.Leader != "" && a.Cluster.Leader == c.nc.ConnectedServerName(), err
}

// Transfer moves the stream's leadership to another server. Versions before 2.11 choose the
// successor themselves.
func (c *client) Transfer(ctx context.Context, _, to *process.Node) error {
	return c.callJSON(ctx, "STREAM.LEADER.STEPDOWN."+stream, map[string]any{"placement": map[string]string{"preferred": to.Name}}, nil)
}
