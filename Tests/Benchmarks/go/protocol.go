package main

import (
	"bufio"
	"encoding/json"
	"os"
	"strconv"
	"time"
)

// See PROTOCOL.md.
type request struct {
	Workload   string  `json:"workload"`
	Path       string  `json:"path"`
	Sessions   int     `json:"sessions"`
	Locks      int     `json:"locks"`
	Cycles     int     `json:"cycles"`
	PauseMS    int     `json:"pause_ms"`
	Contenders int     `json:"contenders"`
	Grants     int     `json:"grants"`
	Depth      int     `json:"depth"`
	RoundTrips int     `json:"round_trips"`
	SettleMS   int     `json:"settle_ms"`
	Waiters    int     `json:"waiters"`
	Seconds    float64 `json:"seconds"`
	Rate       float64 `json:"rate"`
	Count      int     `json:"count"`
	BatchSize  int     `json:"batch_size"`
	HasOwnRows bool    `json:"has_own_rows"`
	IsCached   bool    `json:"is_cached"`
	Recipe     struct{ Kind string }

	keysRequest
	recoveryRequest
	Schedule schedule `json:"schedule"`
}

type recoveryRequest struct {
	Start   float64
	Recipes map[string]struct {
		Body    float64 `json:"body_seconds"`
		Timeout float64 `json:"timeout_seconds"`
	}
	Calls []struct {
		Due     float64
		Session int
		Recipe  string
		Keys    []string
	}
}

type outcome struct {
	End      float64 `json:"end"`
	Category string  `json:"category,omitempty"`
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Returns the session timeout and the servers from the command line.
func arguments() (time.Duration, []string) {
	milliseconds, err := strconv.Atoi(os.Args[1])
	must(err)
	return time.Duration(milliseconds) * time.Millisecond, os.Args[2:]
}

// Responds to requests until standard input ends. A library adds the workloads that it implements itself.
func serve(l library, own map[string]func(request) *answer) {
	workloads := map[string]func(request) *answer{
		"cycle":   func(r request) *answer { return cycle(l, r) },
		"revisit": func(r request) *answer { return revisit(l, r) },
		"contend": func(r request) *answer { return contend(l, r) },
		"chain":   func(r request) *answer { return chain(l, r) },
		"hold":    func(r request) *answer { return take(l, r) },
		"wait":    func(r request) *answer { return take(l, r) },
	}
	for name, workload := range own {
		workloads[name] = workload
	}
	respond(workloads)
}

// Responds to requests for the given workloads until standard input ends.
func respond(workloads map[string]func(request) *answer) {
	requests := bufio.NewScanner(os.Stdin)
	requests.Buffer(nil, 1<<24)
	answers := json.NewEncoder(os.Stdout)
	for requests.Scan() {
		r := request{Locks: 1, SettleMS: 300, Sessions: 8}
		must(json.Unmarshal(requests.Bytes(), &r))
		a := &answer{Error: "no such workload here"}
		if workload := workloads[r.Workload]; workload != nil {
			a = workload(r)
		}
		must(answers.Encode(a))
	}
}
