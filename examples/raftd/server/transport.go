package server

import "github.com/hashicorp/raft"

// safeTransport works around a bug of hashicorp/raft 1.7.3. A follower commits its log up to the commit
// index of a request, even beyond the entries that the request has matched. It can thus apply entries
// of an earlier leader that were never committed. See the key known in ordeal.yaml.
type safeTransport struct{ *raft.NetworkTransport }

// AppendEntries implements raft.Transport.
func (t safeTransport) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	limitCommitIndex(req)
	return t.NetworkTransport.AppendEntries(id, addr, req, resp)
}

// AppendEntriesPipeline implements raft.Transport.
func (t safeTransport) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	pipeline, err := t.NetworkTransport.AppendEntriesPipeline(id, addr)
	if err != nil {
		return nil, err
	}
	return safePipeline{pipeline}, nil
}

// safePipeline is the pipeline of a safeTransport.
type safePipeline struct{ raft.AppendPipeline }

// AppendEntries implements raft.AppendPipeline.
func (p safePipeline) AppendEntries(
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	limitCommitIndex(req)
	return p.AppendPipeline.AppendEntries(req, resp)
}

// limitCommitIndex lowers the commit index of a request to the last index that the request matches. It
// does not change a heartbeat, which refers to no entry.
func limitCommitIndex(req *raft.AppendEntriesRequest) {
	if matched := req.PrevLogEntry + uint64(len(req.Entries)); matched > 0 {
		req.LeaderCommitIndex = min(req.LeaderCommitIndex, matched)
	}
}
