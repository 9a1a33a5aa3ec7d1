package main

import (
	"fmt"
	"sync"
	"time"
)

// Locks new keys over many connections with one lease each, optionally at a fixed total rate. etcd has no lock on several
// keys, so a call acquires its keys in order.
func fleet(r request) *answer {
	sessions := make([]contender, r.Sessions)
	for i := range sessions {
		sessions[i] = etcd{}.contender(i, r.Sessions)
	}
	times := make([]int64, r.Tasks*r.Cycles)
	var done sync.WaitGroup
	begin := time.Now()
	for task := 0; task < r.Tasks; task++ {
		done.Add(1)
		go func(task int) {
			defer done.Done()
			releases := make([]func(), r.Locks)
			for number := task; number < len(times); number += r.Tasks {
				if r.Rate > 0 {
					time.Sleep(time.Duration(float64(number)/r.Rate*1e9) - time.Since(begin))
				}
				start := time.Now()
				for key := range releases {
					releases[key] = sessions[task%r.Sessions].acquire(fmt.Sprintf("%s/key-%d-%d", r.Path, number, key))
				}
				for _, release := range releases {
					release()
				}
				times[number] = int64(time.Since(start))
			}
		}(task)
	}
	done.Wait()
	return &answer{Grants: len(times), Elapsed: int64(time.Since(begin)), Times: times}
}
