// Calls the lock service, or etcd's HTTP gateway. Usage: http zookeeper|etcd HOST:PORT
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
)

var client = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1024}}

type fields map[string]any

// Sends one request. The secret is that of a claim, if the request needs one.
func send(method, path string, body fields, secret string) fields {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body)
	}
	call, err := http.NewRequest(method, "http://"+os.Args[2]+path, bytes.NewReader(encoded))
	must(err)
	if secret != "" {
		call.Header.Set("Claim-Secret", secret)
	}
	response, err := client.Do(call)
	must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(err)
	if response.StatusCode >= 300 {
		panic(fmt.Sprintf("%s %s: %s %s", method, path, response.Status, text))
	}
	result := fields{}
	if len(text) > 0 {
		must(json.Unmarshal(text, &result))
	}
	return result
}

// Each task repeatedly acquires and releases a lock of its own.
func callService(r request) *answer {
	return timeCalls(r.Tasks*r.Cycles, r.Tasks, func(number int) {
		claims := fmt.Sprintf("/v1/locks/lock-%d/claims", number%r.Tasks)
		claim := send("POST", claims+"?wait=20", fields{"owner": "benchmark"}, "")
		if claim["state"] != "held" {
			panic(fmt.Sprint("the lock was not granted: ", claim))
		}
		send("DELETE", claims+"/"+claim["claim"].(string), nil, claim["secret"].(string))
	})
}

func callGateway(r request) *answer {
	lease := send("POST", "/v3/lease/grant", fields{"TTL": 300}, "")["ID"]
	return timeCalls(r.Tasks*r.Cycles, r.Tasks, func(number int) {
		name := []byte(fmt.Sprintf("%s/lock-%d", r.Path, number%r.Tasks))
		key := send("POST", "/v3/lock/lock", fields{"name": name, "lease": lease}, "")["key"]
		send("POST", "/v3/lock/unlock", fields{"key": key}, "")
	})
}

func main() {
	calls := callService
	if os.Args[1] == "etcd" {
		calls = callGateway
	}
	respond(map[string]func(request) *answer{"calls": calls})
}
