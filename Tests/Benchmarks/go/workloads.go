package main

import (
	"fmt"
	"sync"
	"time"
)

// A lock library, as the workloads see it.
type library interface {
	// Connects one contender, which uses one of the given number of sessions.
	contender(number, sessions int) contender
	// Waits until the queue has this many contenders. Returns false immediately if the library has no queue.
	awaitQueue(path string, length int) bool
}

type contender interface {
	// Acquires the lock, and returns the function that releases it.
	acquire(path string) (release func())
	// Sends one read to the server, and waits for the response.
	roundTrip(path string)
}

// Returns the paths of the request's locks, after acquiring each once so that it exists.
func preparedPaths(c contender, r request, numbered bool) []string {
	paths := make([]string, r.Locks)
	for i := range paths {
		paths[i] = r.Path
		if numbered {
			paths[i] = fmt.Sprintf("%s-%d", r.Path, i)
		}
		c.acquire(paths[i])()
	}
	return paths
}

// Repeatedly acquires and releases uncontended locks over one session.
func cycle(l library, r request) *answer {
	c := l.contender(0, 1)
	paths := preparedPaths(c, r, r.Locks > 1)
	times := make([]int64, r.Locks*r.Cycles)
	var done sync.WaitGroup
	begin := time.Now()
	for i := range paths {
		done.Add(1)
		go func(path string, times []int64) {
			defer done.Done()
			for k := range times {
				start := time.Now()
				c.acquire(path)()
				times[k] = int64(time.Since(start))
			}
		}(paths[i], times[i*r.Cycles:(i+1)*r.Cycles])
	}
	done.Wait()
	return &answer{Grants: len(times), Elapsed: int64(time.Since(begin)), Times: times}
}

// Takes each of several free locks once, pauses, and starts again.
func revisit(l library, r request) *answer {
	c := l.contender(0, 1)
	paths := preparedPaths(c, r, true)
	var times []int64
	begin := time.Now()
	for k := 0; k < r.Cycles; k++ {
		time.Sleep(time.Duration(r.PauseMS) * time.Millisecond)
		for _, path := range paths {
			start := time.Now()
			c.acquire(path)()
			times = append(times, int64(time.Since(start)))
		}
	}
	return &answer{Grants: len(times), Elapsed: int64(time.Since(begin)), Times: times}
}

func connect(l library, count, sessions int) []contender {
	contenders := make([]contender, count)
	for i := range contenders {
		contenders[i] = l.contender(i, sessions)
	}
	return contenders
}

// Runs goroutines that repeatedly compete for one lock.
func contend(l library, r request) *answer {
	log := newGrantLog(r.Contenders, r.Grants)
	contenders := connect(l, r.Contenders, r.Sessions)
	var done sync.WaitGroup
	begin := time.Now()
	for i := range contenders {
		done.Add(1)
		go func(i int) {
			defer done.Done()
			for log.mayBegin() {
				entered := time.Now()
				release := contenders[i].acquire(r.Path)
				log.granted(i, -1, entered)
				log.releases()
				release()
			}
		}(i)
	}
	done.Wait()
	return log.answer(time.Since(begin))
}

// Builds a queue of waiters, and then hands the lock along it.
func chain(l library, r request) *answer {
	log := newGrantLog(r.Depth+1, r.Depth+1)
	contenders := connect(l, r.Depth+1, r.Sessions)
	releaseHead := contenders[0].acquire(r.Path)
	log.granted(0, 0, time.Now())
	isFair := l.awaitQueue(r.Path, 1)
	var done sync.WaitGroup
	for i := 1; i <= r.Depth; i++ {
		done.Add(1)
		go func(i int) {
			defer done.Done()
			entered, turn := time.Now(), -1
			if isFair {
				turn = i
			}
			release := contenders[i].acquire(r.Path)
			log.granted(i, turn, entered)
			for trip := 0; trip < r.RoundTrips; trip++ {
				contenders[i].roundTrip(r.Path)
			}
			log.releases()
			release()
		}(i)
		// Enqueue the waiters one at a time, so that their order is known.
		l.awaitQueue(r.Path, i+1)
	}
	time.Sleep(time.Duration(r.SettleMS) * time.Millisecond)
	begin := time.Now()
	log.releases()
	releaseHead()
	done.Wait()
	return log.answer(time.Since(begin))
}

// Acquires one lock, and keeps it until the process ends.
func take(l library, r request) *answer {
	l.contender(0, 1).acquire(r.Path)
	return &answer{Grants: 1}
}
