// This is the counterpart of ../server.mjs on hashicorp/raft. It has the same client protocol
// (../raft-client.mjs) and the same state machine. Its one argument is its settings as JSON. It
// answers each line of its standard input with its status, and exits when that input ends.
package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"maps"
	"math"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

type settings struct {
	ID         string
	Peers      map[string]string
	Path       string
	ClientPort int
	Config     struct {
		Listen     string
		Compaction struct{ SnapshotEvery, KeptEntries uint64 }
	}
}

func main() {
	// The live heap is so small that the default of 100 would collect many times a second.
	debug.SetGCPercent(800)

	var given settings
	check(json.Unmarshal([]byte(os.Args[1]), &given))
	node := start(given)
	listener := must(net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", given.ClientPort)))
	go func() {
		for {
			go serve(node, must(listener.Accept()))
		}
	}()

	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		role := strings.ToLower(node.State().String())
		fmt.Printf("{\"role\": %q, \"term\": %d}\n", role, node.CurrentTerm())
	}
}

func start(given settings) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(given.ID)
	config.LogLevel = "error"
	// Requests queue up while the leader syncs, and a batch may be as large as the library allows.
	config.BatchApplyCh = true
	config.MaxAppendEntries = 1024
	config.SnapshotThreshold = given.Config.Compaction.SnapshotEvery
	config.TrailingLogs = given.Config.Compaction.KeptEntries
	// The threshold is checked only at this interval, which is two minutes by default.
	config.SnapshotInterval = time.Second

	store := must(wal.Open(given.Path))
	cache := must(raft.NewLogCache(4096, store))
	snapshots := must(raft.NewFileSnapshotStore(given.Path, 1, io.Discard))
	advertised := must(net.ResolveTCPAddr("tcp", given.Peers[given.ID]))
	// The transport pipelines two requests by default, and its authors advise against more.
	transport := must(raft.NewTCPTransport(given.Config.Listen, advertised, 3, 10*time.Second, io.Discard))

	var members raft.Configuration
	for _, id := range slices.Sorted(maps.Keys(given.Peers)) {
		server := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(given.Peers[id])}
		members.Servers = append(members.Servers, server)
	}
	check(raft.BootstrapCluster(config, cache, store, snapshots, transport, members))
	return must(raft.NewRaft(config, &counter{}, cache, store, snapshots, transport))
}

// serve applies a connection's requests one at a time, because a client has only one in flight.
func serve(node *raft.Raft, connection net.Conn) {
	defer connection.Close()
	reader := bufio.NewReader(connection)
	var header [8]byte
	var response [13]byte
	for {
		if _, err := io.ReadFull(reader, header[:]); err != nil {
			return
		}
		payload := make([]byte, binary.BigEndian.Uint32(header[4:]))
		if _, err := io.ReadFull(reader, payload); err != nil {
			return
		}

		clear(response[:])
		copy(response[:], header[:4])
		if applied := node.Apply(payload, 0); applied.Error() == nil {
			response[4] = 1
			binary.BigEndian.PutUint64(response[5:], math.Float64bits(float64(applied.Index())))
		}
		if _, err := connection.Write(response[:]); err != nil {
			return
		}
	}
}

// A counter holds the number of applied messages and their CRC-32. A copy serves as its snapshot.
type counter struct {
	Count uint64
	Hash  uint32
}

var _ raft.BatchingFSM = (*counter)(nil)

func (c *counter) Apply(entry *raft.Log) any {
	c.Hash = crc32.Update(c.Hash, crc32.IEEETable, entry.Data)
	c.Count++
	return nil
}

func (c *counter) ApplyBatch(entries []*raft.Log) []any {
	for _, entry := range entries {
		if entry.Type == raft.LogCommand {
			c.Apply(entry)
		}
	}
	return make([]any, len(entries))
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) {
	snapshot := *c
	return &snapshot, nil
}

func (c *counter) Restore(source io.ReadCloser) error {
	return binary.Read(source, binary.BigEndian, c)
}

func (c *counter) Persist(sink raft.SnapshotSink) error {
	if err := binary.Write(sink, binary.BigEndian, c); err != nil {
		return err
	}
	return sink.Close()
}

func (c *counter) Release() {}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
