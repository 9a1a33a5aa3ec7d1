package main

import (
	"strconv"
	"sync"
	"time"
)

// The request fields that only the keys workload uses.
type keysRequest struct {
	Tasks       int  `json:"tasks"`
	HotKeys     int  `json:"hot_keys"`
	HotInterval int  `json:"hot_interval"`
	ReusesKeys  bool `json:"reuses_keys"`
}

// Runs goroutines that lock a new key in every cycle, or sometimes a hot key that they all share. The keys follow
// key_name in coordinator/workloads.py. The acquire function creates a lock, acquires it and returns its release.
func lockKeys(r request, acquire func(task int, path string) (release func())) *answer {
	hotLogs := make([]*grantLog, r.HotKeys)
	for i := range hotLogs {
		hotLogs[i] = newGrantLog(r.Tasks, 0)
	}
	times := make([]int64, r.Tasks*r.Cycles)
	var done sync.WaitGroup
	begin := time.Now()
	for task := 0; task < r.Tasks; task++ {
		done.Add(1)
		go func(task int) {
			defer done.Done()
			for cycle := 0; cycle < r.Cycles; cycle++ {
				number := task*r.Cycles + cycle
				key := "key-" + strconv.Itoa(number)
				if r.ReusesKeys {
					key = "key-" + strconv.Itoa(task*r.Cycles)
				}
				var log *grantLog
				if step := task + cycle; r.HotKeys > 0 && step%r.HotInterval == 0 {
					hot := step / r.HotInterval % r.HotKeys
					key, log = "hot-"+strconv.Itoa(hot), hotLogs[hot]
				}
				start := time.Now()
				release := acquire(task, r.Path+"/"+key)
				if log != nil {
					log.granted(task, -1, start)
					log.releases()
				}
				release()
				times[number] = int64(time.Since(start))
			}
		}(task)
	}
	done.Wait()
	a := &answer{Grants: len(times), Elapsed: int64(time.Since(begin)), Times: times}
	for _, log := range hotLogs {
		a.Overlaps += log.answer(0).Overlaps
	}
	return a
}
