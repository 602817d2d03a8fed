// A replicated list on hashicorp/raft. Usage: server SELF MEMBER...
package main

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	bolt "github.com/hashicorp/raft-boltdb/v2"
)

type list struct {
	sync.Mutex
	messages []string
}

func (l *list) Apply(entry *raft.Log) any {
	l.Lock()
	defer l.Unlock()
	l.messages = append(l.messages, string(entry.Data))
	return len(l.messages)
}

func (l *list) from(position int) []string {
	l.Lock()
	defer l.Unlock()
	return append([]string{}, l.messages[min(position-1, len(l.messages)):]...)
}

func (l *list) Snapshot() (raft.FSMSnapshot, error) { return snapshot(l.from(1)), nil }

func (l *list) Restore(source io.ReadCloser) error {
	l.Lock()
	defer l.Unlock()
	return json.NewDecoder(source).Decode(&l.messages)
}

type snapshot []string

func (s snapshot) Persist(sink raft.SnapshotSink) error { return json.NewEncoder(sink).Encode(s) }
func (s snapshot) Release()                             {}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func member(name string) (raft.ServerID, raft.ServerAddress) {
	return raft.ServerID(name), raft.ServerAddress(name + ":7000")
}

func describeMembers(servers []raft.Server) []any {
	members := []any{}
	for _, server := range servers {
		role := map[raft.ServerSuffrage]string{raft.Voter: "voter", raft.Nonvoter: "learner"}[server.Suffrage]
		members = append(members, map[string]any{"id": server.ID, "role": role})
	}
	return members
}

// confirmRead waits until the state has every acknowledged write, and returns the index that it has
// reached. Only a current leader can commit a barrier.
func confirmRead(node *raft.Raft) (uint64, error) {
	barrier := node.Barrier(0)
	err := barrier.Error()
	return barrier.(raft.IndexFuture).Index(), err
}

func main() {
	self, address := member(os.Args[1])
	config, state, boot := raft.DefaultConfig(), &list{}, time.Now().UnixMilli()
	config.LocalID, config.LogLevel, config.ShutdownOnRemove = self, "INFO", false
	// Early snapshots, so that a node that lags for seconds needs one.
	config.SnapshotInterval, config.SnapshotThreshold, config.TrailingLogs = time.Second, 100, 50
	store := must(bolt.NewBoltStore("/data/raft.db"))
	snapshots := must(raft.NewFileSnapshotStore("/data", 2, os.Stderr))
	transport := must(raft.NewTCPTransport(string(address), nil, 3, 5*time.Second, os.Stderr))
	if !must(raft.HasExistingState(store, store, snapshots)) {
		var members raft.Configuration
		for _, name := range os.Args[2:] {
			id, address := member(name)
			members.Servers = append(members.Servers, raft.Server{ID: id, Address: address})
		}
		must(0, raft.BootstrapCluster(config, store, store, snapshots, transport, members))
	}
	newRaft, confirm := raft.NewRaft, confirmRead
	if os.Getenv("TRACES") == "yes" {
		trace := &tracer{}
		newRaft, confirm = trace.newRaft, trace.confirmRead
	}
	node := must(newRaft(config, state, store, store, snapshots, transport))

	serve := func(route string, handle func(*http.Request) (any, error)) {
		http.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			switch body, err := handle(r); err {
			case nil:
				json.NewEncoder(w).Encode(body)
			case raft.ErrNotLeader: // Nothing was appended.
				_, leader := node.LeaderWithID()
				w.WriteHeader(http.StatusMisdirectedRequest)
				json.NewEncoder(w).Encode(leader)
			default: // After ErrLeadershipLost, for example, the entry may still be committed.
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		})
	}
	serve("POST /broadcast/{message}", func(r *http.Request) (any, error) {
		future := node.Apply([]byte(r.PathValue("message")), 0)
		if err := future.Error(); err != nil {
			return nil, err
		}
		return future.Response(), nil
	})
	serve("GET /deliveries/{from}", func(r *http.Request) (any, error) {
		return map[string]any{"boot": boot, "messages": state.from(must(strconv.Atoi(r.PathValue("from"))))}, nil
	})
	serve("POST /end", func(*http.Request) (any, error) {
		_, err := confirm(node)
		return len(state.from(1)), err
	})
	serve("GET /status", func(*http.Request) (any, error) {
		term := node.CurrentTerm()
		// The role belongs to this term only if the term is still the same afterwards.
		isLeader := node.State() == raft.Leader && node.CurrentTerm() == term
		isCandidate := node.State() == raft.Candidate && node.CurrentTerm() == term
		members := describeMembers(node.GetConfiguration().Configuration().Servers)
		messages := state.from(1)
		digest := fmt.Sprint(crc32.ChecksumIEEE([]byte(strings.Join(messages, " "))))
		return map[string]any{
			"isLeader": isLeader, "isCandidate": isCandidate, "term": term,
			"commitIndex": node.CommitIndex(), "lastIndex": node.LastIndex(),
			"snapshotIndex": must(strconv.Atoi(node.Stats()["last_snapshot_index"])), "members": members,
			"applied": map[string]any{"index": len(messages), "digest": digest},
		}, nil
	})
	serve("POST /snapshot", func(*http.Request) (any, error) { return nil, node.Snapshot().Error() })
	serve("POST /transfer/{name}", func(r *http.Request) (any, error) {
		return nil, node.LeadershipTransferToServer(member(r.PathValue("name"))).Error()
	})
	serve("POST /members/{name}/{role}", func(r *http.Request) (any, error) {
		id, address := member(r.PathValue("name"))
		switch r.PathValue("role") {
		case "voter":
			return nil, node.AddVoter(id, address, 0, 0).Error()
		case "learner": // AddNonvoter leaves a voter as it is.
			if err := node.AddNonvoter(id, address, 0, 0).Error(); err != nil {
				return nil, err
			}
			return nil, node.DemoteVoter(id, 0, 0).Error()
		default:
			return nil, node.RemoveServer(id, 0, 0).Error()
		}
	})
	log.Fatal(http.ListenAndServe(":8000", nil))
}
