// This file writes the events of docs/reference/raft-traces.md. It wraps the interfaces that
// hashicorp/raft calls, so the library stays unchanged.
package main

import (
	"crypto/rand"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

type fields = map[string]any

// A tracer remembers what it has written last. The library calls it from many goroutines.
type tracer struct {
	sync.Mutex
	file                   *json.Encoder
	node                   *raft.Raft
	role                   string
	term, commit, snapshot uint64
	servers                []raft.Server
}

// newRaft is raft.NewRaft with a trace.
func (t *tracer) newRaft(config *raft.Config, state raft.FSM, logs raft.LogStore, stable raft.StableStore,
	snapshots raft.SnapshotStore, transport raft.Transport) (*raft.Raft, error) {
	file := must(os.OpenFile("/data/trace.jsonl", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644))
	t.file, t.role = json.NewEncoder(file), "follower"
	t.recovered(logs, stable, snapshots)

	traced := tracedTransport{transport.(*raft.NetworkTransport), t, make(chan raft.RPC)}
	node, err := raft.NewRaft(config, tracedState{state, t}, tracedLogs{logs, t}, tracedTerms{stable, t},
		tracedSnapshots{snapshots, t}, traced)
	if err != nil {
		return nil, err
	}
	t.step(func() { t.node = node })
	// Unlike an observer's channel, its filter is called before the node acts in its new role.
	node.RegisterObserver(raft.NewObserver(nil, false, t.observe))
	go traced.forwardRequests()
	return node, nil
}

func (t *tracer) write(event string, line fields) {
	line["time"], line["event"] = time.Now().UnixNano(), event
	must(0, t.file.Encode(line))
}

// step runs trace under the lock. The library has no hook for its commit index and its members, so
// each step first writes their changes, which thus precede their effects.
func (t *tracer) step(trace func()) {
	t.Lock()
	defer t.Unlock()
	if t.node != nil {
		if servers := t.node.GetConfiguration().Configuration().Servers; !slices.Equal(servers, t.servers) {
			t.servers = servers
			t.write("members", fields{"members": describeMembers(servers)})
		}
		if commit := t.node.CommitIndex(); commit != t.commit && commit > t.snapshot {
			t.commit = commit
			t.write("commit", fields{"commitIndex": commit, "term": t.term})
		}
	}
	trace()
}

func (t *tracer) recovered(logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore) {
	var votedFor any
	t.term, _ = stable.GetUint64([]byte("CurrentTerm")) // A missing key is an error, and means 0.
	voteTerm, _ := stable.GetUint64([]byte("LastVoteTerm"))
	if address, err := stable.Get([]byte("LastVoteCand")); err == nil && voteTerm == t.term {
		votedFor, _, _ = strings.Cut(string(address), ":")
	}

	var index, term uint64
	if stored := must(snapshots.List()); len(stored) > 0 {
		index, term = stored[0].Index, stored[0].Term
	}
	t.snapshot = index
	terms := [][2]uint64{{index, term}}
	// The library leaves a log that conflicts with a leader's snapshot in the store, to overwrite it later.
	var entry raft.Log
	isReplaced := logs.GetLog(index, &entry) == nil && entry.Term != term ||
		logs.GetLog(index+1, &entry) == nil && entry.Term < term
	for !isReplaced && logs.GetLog(index+1, &entry) == nil {
		if entry.Term != term {
			terms = append(terms, [2]uint64{entry.Index, entry.Term})
		}
		index, term = entry.Index, entry.Term
	}
	t.write("recovered", fields{"term": t.term, "votedFor": votedFor, "index": index, "terms": terms})
}

func (t *tracer) confirmRead(node *raft.Raft) (uint64, error) {
	id := rand.Text()
	t.step(func() { t.write("read", fields{"id": id}) })
	index, err := confirmRead(node)
	if err == nil {
		t.step(func() { t.write("read", fields{"id": id, "index": index}) })
	}
	return index, err
}

// A raft.Candidate is only a pre-candidate until it raises its term.
var roles = map[raft.RaftState]string{raft.Follower: "follower", raft.Candidate: "pre-candidate", raft.Leader: "leader"}

func (t *tracer) observe(observation *raft.Observation) bool {
	if state, ok := observation.Data.(raft.RaftState); ok && state != raft.Shutdown {
		t.step(func() {
			t.role = roles[state]
			t.write("role", fields{"role": t.role, "term": t.term})
		})
	}
	return false
}

type tracedTerms struct {
	raft.StableStore
	*tracer
}

func (t tracedTerms) SetUint64(key []byte, term uint64) error {
	err := t.StableStore.SetUint64(key, term)
	if err == nil && string(key) == "CurrentTerm" {
		t.step(func() {
			t.role, t.term = strings.TrimPrefix(t.role, "pre-"), term
			t.write("role", fields{"role": t.role, "term": term})
		})
	}
	return err
}

type tracedState struct {
	raft.FSM
	*tracer
}

func (t tracedState) Apply(entry *raft.Log) any {
	t.step(func() {}) // This writes the commit index before a client gets its response.
	return t.FSM.Apply(entry)
}

// The traced log begins after the snapshot, although the store keeps some earlier entries.
type tracedLogs struct {
	raft.LogStore
	*tracer
}

func (t tracedLogs) StoreLogs(logs []*raft.Log) error {
	err := t.LogStore.StoreLogs(logs)
	t.step(func() {
		var entries []fields
		for _, entry := range logs {
			traced := fields{"term": entry.Term, "summary": entry.Type.String()}
			switch entry.Type {
			case raft.LogCommand:
				traced["summary"] = string(entry.Data)
			case raft.LogConfiguration:
				traced["members"] = describeMembers(raft.DecodeConfiguration(entry.Data).Servers)
			}
			if entry.Index > t.snapshot {
				entries = append(entries, traced)
			}
		}
		if err == nil && len(entries) > 0 {
			t.write("append", fields{"index": max(logs[0].Index, t.snapshot+1), "entries": entries})
			t.write("durable", fields{"index": logs[len(logs)-1].Index})
		}
	})
	return err
}

func (t tracedLogs) DeleteRange(first, last uint64) error {
	t.step(func() {
		if last > t.snapshot { // Otherwise, this is a compaction.
			t.write("truncate", fields{"index": max(first-1, t.snapshot)})
		}
	})
	return t.LogStore.DeleteRange(first, last)
}

type tracedSnapshots struct {
	raft.SnapshotStore
	*tracer
}

func (t tracedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	sink, err := t.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	return tracedSink{sink, t.tracer, index, term}, err
}

type tracedSink struct {
	raft.SnapshotSink
	*tracer
	lastIndex, lastTerm uint64
}

func (t tracedSink) Close() error {
	err := t.SnapshotSink.Close()
	t.step(func() {
		if err == nil && t.lastIndex > t.snapshot {
			t.snapshot = t.lastIndex
			// A snapshot of committed entries only compacts the log, even if a leader has sent it.
			t.write("snapshot", fields{"index": t.lastIndex, "term": t.lastTerm, "installed": t.lastIndex > t.commit})
		}
	})
	return err
}

// message writes a response, or its request if the response is nil.
func (t *tracer) message(event string, peer raft.ServerID, request, response any) {
	t.step(func() {
		var line fields
		switch r := request.(type) {
		case *raft.RequestPreVoteRequest:
			line = fields{"kind": "request-prevote", "term": r.Term, "index": r.LastLogIndex, "lastTerm": r.LastLogTerm}
		case *raft.RequestVoteRequest:
			line = fields{"kind": "request-vote", "term": r.Term, "index": r.LastLogIndex, "lastTerm": r.LastLogTerm}
		case *raft.AppendEntriesRequest:
			last := r.PrevLogEntry + uint64(len(r.Entries))
			line = fields{"kind": "append-entries", "term": r.Term, "index": last, "entries": len(r.Entries)}
		case *raft.InstallSnapshotRequest:
			line = fields{"kind": "install-snapshot", "term": r.Term, "index": r.LastLogIndex}
		case *raft.TimeoutNowRequest:
			line = fields{"kind": "timeout-now", "term": t.term}
		}
		switch r := response.(type) {
		case *raft.RequestPreVoteResponse:
			line = fields{"kind": "prevote", "term": r.Term, "granted": r.Granted}
		case *raft.RequestVoteResponse:
			line = fields{"kind": "vote", "term": r.Term, "granted": r.Granted}
		case *raft.AppendEntriesResponse:
			line = acknowledgment(line, r.Success, r.Term)
		case *raft.InstallSnapshotResponse:
			line = acknowledgment(line, r.Success, r.Term)
		case *raft.TimeoutNowResponse:
			return
		}
		line[map[string]string{"send": "to", "receive": "from"}[event]] = peer
		t.write(event, line)
	})
}

// A leader takes the term and the match index of a success from its own request.
func acknowledgment(request fields, success bool, term uint64) fields {
	if success {
		return fields{"kind": "append-accepted", "term": request["term"], "index": request["index"]}
	}
	return fields{"kind": "append-rejected", "term": term}
}

type tracedTransport struct {
	*raft.NetworkTransport
	*tracer
	requests chan raft.RPC
}

// EncodePeer makes the library store a vote with the candidate's name, instead of its IP address.
func (t tracedTransport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte {
	return t.NetworkTransport.EncodePeer(member(string(id)))
}

func (t tracedTransport) Consumer() <-chan raft.RPC { return t.requests }

// forwardRequests passes on one request at a time, so that its response is traced before the next
// one changes the log.
func (t tracedTransport) forwardRequests() {
	for rpc := range t.NetworkTransport.Consumer() {
		t.serve(rpc, func(rpc raft.RPC) { t.requests <- rpc })
	}
}

func (t tracedTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) { t.serve(rpc, handle) })
}

func (t *tracer) serve(rpc raft.RPC, handle func(raft.RPC)) {
	peer := raft.ServerID(rpc.Command.(raft.WithRPCHeader).GetRPCHeader().ID)
	t.message("receive", peer, rpc.Command, nil)
	results := make(chan raft.RPCResponse, 1)
	handle(raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: results})
	result := <-results
	if result.Error == nil {
		t.message("send", peer, rpc.Command, result.Response)
	}
	rpc.RespChan <- result
}

func (t *tracer) call(peer raft.ServerID, request, response any, send func() error) error {
	t.message("send", peer, request, nil)
	err := send()
	if err == nil {
		t.message("receive", peer, request, response)
	}
	return err
}

func (t tracedTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress,
	in *raft.RequestPreVoteRequest, out *raft.RequestPreVoteResponse) error {
	return t.call(id, in, out, func() error { return t.NetworkTransport.RequestPreVote(id, to, in, out) })
}

func (t tracedTransport) RequestVote(id raft.ServerID, to raft.ServerAddress,
	in *raft.RequestVoteRequest, out *raft.RequestVoteResponse) error {
	return t.call(id, in, out, func() error { return t.NetworkTransport.RequestVote(id, to, in, out) })
}

func (t tracedTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	in *raft.AppendEntriesRequest, out *raft.AppendEntriesResponse) error {
	return t.call(id, in, out, func() error { return t.NetworkTransport.AppendEntries(id, to, in, out) })
}

func (t tracedTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress,
	in *raft.InstallSnapshotRequest, out *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.call(id, in, out, func() error { return t.NetworkTransport.InstallSnapshot(id, to, in, out, data) })
}

func (t tracedTransport) TimeoutNow(id raft.ServerID, to raft.ServerAddress,
	in *raft.TimeoutNowRequest, out *raft.TimeoutNowResponse) error {
	return t.call(id, in, out, func() error { return t.NetworkTransport.TimeoutNow(id, to, in, out) })
}

func (t tracedTransport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	pipeline, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	traced := tracedPipeline{pipeline, t.tracer, id, make(chan raft.AppendFuture), make(chan struct{})}
	go traced.forwardResponses()
	return traced, nil
}

type tracedPipeline struct {
	raft.AppendPipeline
	*tracer
	peer      raft.ServerID
	responses chan raft.AppendFuture
	closed    chan struct{}
}

func (t tracedPipeline) AppendEntries(in *raft.AppendEntriesRequest, out *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	t.message("send", t.peer, in, nil)
	return t.AppendPipeline.AppendEntries(in, out)
}

func (t tracedPipeline) Consumer() <-chan raft.AppendFuture { return t.responses }

func (t tracedPipeline) forwardResponses() {
	for {
		select {
		case future := <-t.AppendPipeline.Consumer():
			if future.Error() == nil {
				t.message("receive", t.peer, future.Request(), future.Response())
			}
			select {
			case t.responses <- future:
			case <-t.closed:
			}
		case <-t.closed:
			return
		}
	}
}

func (t tracedPipeline) Close() error {
	close(t.closed)
	return t.AppendPipeline.Close()
}
