// An etcd client for `raft-chaos run --system examples/clients/etcd-go.ts`. It only uses Go's standard library.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"time"
)

type object = map[string]any

// The address of the node, and the kind of reads.
var address, reads = os.Args[1], os.Args[2]

// The default transport might use a proxy.
var client = http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{}}

// Keys and values are bytes, which Go encodes in base64, as etcd expects.
func bytesOf(value any) []byte { return []byte(fmt.Sprint(value)) }

func post(path string, body object, result any) error {
	text, _ := json.Marshal(body)
	response, err := client.Post("http://"+address+path, "application/json", bytes.NewReader(text))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(result)
}

func read(key any) (any, error) {
	var found struct{ Kvs []struct{ Value []byte } }
	err := post("/v3/kv/range", object{"key": bytesOf(key), "serializable": reads == "serializable"}, &found)
	if err != nil || len(found.Kvs) == 0 {
		return nil, err
	}
	return strconv.Atoi(string(found.Kvs[0].Value))
}

func write(key, value any) (any, error) {
	return nil, post("/v3/kv/put", object{"key": bytesOf(key), "value": bytesOf(value)}, &object{})
}

func cas(key, old, new any) (any, error) {
	var outcome struct{ Succeeded bool }
	err := post("/v3/kv/txn", object{
		"compare": []object{{"key": bytesOf(key), "target": "VALUE", "value": bytesOf(old)}},
		"success": []object{{"requestPut": object{"key": bytesOf(key), "value": bytesOf(new)}}},
	}, &outcome)
	return outcome.Succeeded, err
}

func main() {
	responses := json.NewEncoder(os.Stdout)
	responses.Encode(object{"operations": []string{"read", "write", "cas"}})
	lines := json.NewDecoder(os.Stdin)
	lines.UseNumber() // A float64 would print a million as 1e+06.
	for {
		var request struct {
			Operation string
			Arguments []any
		}
		if lines.Decode(&request) != nil {
			return
		}
		var value any
		var err error
		switch args := request.Arguments; request.Operation {
		case "read":
			value, err = read(args[0])
		case "write":
			value, err = write(args[0], args[1])
		case "cas":
			value, err = cas(args[0], args[1], args[2])
		}
		switch {
		case err == nil:
			responses.Encode(object{"value": value})
		case errors.Is(err, syscall.ECONNREFUSED): // Nothing was sent.
			responses.Encode(object{"refused": err.Error()})
		default: // The operation may have happened.
			responses.Encode(object{"error": err.Error()})
		}
	}
}
