// Records calls as a history that raft-chaos can check:
//
//	go run record.go && npx raft-chaos check history.jsonl
package main

import (
	"encoding/json"
	"log"
	"os"
	"sync"
	"time"
)

type recorder struct {
	lock    sync.Mutex
	encoder *json.Encoder
}

// record makes a call, and writes one line for it. Each client must make one call at a time.
func (r *recorder) record(client, f, key string, value any, call func() (any, error)) {
	entry := map[string]any{"process": client, "f": f, "key": key, "value": value, "type": "ok"}
	entry["start"] = time.Now().UnixNano()
	result, err := call()
	entry["result"], entry["end"] = result, time.Now().UnixNano()
	if err != nil {
		// A call that returns an error may still take effect.
		entry["type"], entry["error"] = "info", err.Error()
	}

	r.lock.Lock()
	defer r.lock.Unlock()
	if err := r.encoder.Encode(entry); err != nil {
		log.Fatal(err)
	}
}

func main() {
	file, err := os.Create("history.jsonl")
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	history := recorder{encoder: json.NewEncoder(file)}

	store := map[string]any{}
	history.record("client-1", "put", "x", 1, func() (any, error) { store["x"] = 1; return nil, nil })
	history.record("client-2", "get", "x", nil, func() (any, error) { return store["x"], nil })
}
