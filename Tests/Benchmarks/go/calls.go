package main

import (
	"sync"
	"time"
)

// Makes count numbered calls, of which each goroutine makes every tasks-th.
func timeCalls(count, tasks int, call func(number int)) *answer {
	var done sync.WaitGroup
	begin := time.Now()
	for task := 0; task < tasks; task++ {
		done.Add(1)
		go func(task int) {
			defer done.Done()
			for number := task; number < count; number += tasks {
				call(number)
			}
		}(task)
	}
	done.Wait()
	return &answer{Grants: count, Elapsed: int64(time.Since(begin))}
}
