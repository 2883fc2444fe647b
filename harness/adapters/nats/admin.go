package nats

import (
	"context"

	"ordeal/harness/process"
)

// callOnce makes a single request on a new connection.
func callOnce(ctx context.Context, n *process.Node, to string, in, out any) error {
	c := dial(n)
	defer c.Close()
	return c.callJSON(ctx, to+"."+stream, in, out)
}

// Ready creates the bucket if necessary and reads from it.
func (adapter) Ready(ctx context.Context, n *process.Node) error {
	// The official clients use this configuration for a bucket.
	err := callOnce(ctx, n, "STREAM.CREATE", map[string]any{
		"name": stream, "subjects": []string{subject + ">"}, "storage": "file", "num_replicas": min(replicas, len(n.All)),
		"max_msgs_per_subject": 1, "discard": "new", "allow_rollup_hdrs": true, "deny_delete": true, "allow_direct": true,
	}, nil)
	if err != nil {
		return err
	}
	c := dial(n)
	defer c.Close()
	_, err = c.Get(ctx, "ready")
	return err
}

// Leads reports whether the node leads the bucket's stream, according to the node itself.
func (adapter) Leads(ctx context.Context, n *process.Node) (bool, error) {
	var a struct {
		Cluster struct {
			Leader string `json:"leader"`
		} `json:"cluster"`
	}
	err := callOnce(ctx, n, "STREAM.INFO", struct{}{}, &a)
	return a.Cluster.Leader == n.Name, err
}

// Transfer moves the stream's leadership to the given node. Versions before 2.11 choose the
// successor themselves.
func (adapter) Transfer(ctx context.Context, from, to *process.Node) error {
	return callOnce(ctx, from, "STREAM.LEADER.STEPDOWN", map[string]any{"placement": map[string]string{"preferred": to.Name}}, nil)
}
