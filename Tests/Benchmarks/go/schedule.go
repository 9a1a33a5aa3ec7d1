package main

import (
	"context"
	"sync"
	"time"
)

// The request of the arrivals workload. See PROTOCOL.md.
type schedule struct {
	Rate           float64 `json:"rate"`
	Seconds        float64 `json:"seconds"`
	RampSeconds    float64 `json:"ramp_seconds"`
	TimeoutSeconds float64 `json:"timeout_seconds"`
	BucketUS       int     `json:"bucket_us"`
}

// The events between the end of the ramp and the end of the schedule.
type tally struct {
	Arrivals   int           `json:"arrivals"`
	Failures   int           `json:"failures"`
	LongestLag time.Duration `json:"longest_lag_ns"`
	WaitCounts []int         `json:"wait_counts"`
}

func seconds(count float64) time.Duration { return time.Duration(count * float64(time.Second)) }

// Starts a goroutine for each arrival, and returns when all have finished.
func (s schedule) run(withLock func(ctx context.Context, number int, granted func()) error) *tally {
	timeout, bucket := seconds(s.TimeoutSeconds), time.Duration(s.BucketUS)*time.Microsecond
	t := &tally{WaitCounts: make([]int, timeout/bucket+1)}
	var mutex sync.Mutex
	var done sync.WaitGroup
	begin := time.Now()
	record := func(due time.Duration, update func(wait time.Duration)) {
		if now := time.Since(begin); now >= seconds(s.RampSeconds) && now < seconds(s.Seconds) && now-due < timeout {
			mutex.Lock()
			defer mutex.Unlock()
			update(now - due)
		}
	}
	call := func(number int, due time.Duration) {
		defer done.Done()
		ctx, cancel := context.WithDeadline(context.Background(), begin.Add(due+timeout))
		defer cancel()
		if ctx.Err() != nil {
			return
		}
		record(due, func(lag time.Duration) {
			t.Arrivals++
			if lag > t.LongestLag {
				t.LongestLag = lag
			}
		})
		granted := func() { record(due, func(wait time.Duration) { t.WaitCounts[wait/bucket]++ }) }
		if withLock(ctx, number, granted) != nil {
			record(due, func(time.Duration) { t.Failures++ })
		}
	}
	for number := 0; time.Since(begin) < seconds(s.Seconds); number++ {
		due := seconds(float64(number) / s.Rate)
		for time.Since(begin) < due {
			time.Sleep(time.Millisecond)
		}
		done.Add(1)
		go call(number, due)
	}
	done.Wait()
	return t
}
