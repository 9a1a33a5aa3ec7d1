package main

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// Locks the first key of each call when it is due, while the coordinator causes a fault. See PROTOCOL.md.
func recovery(r request) *answer {
	start := time.Unix(0, int64(r.Start*1e9))
	a := &answer{Outcomes: make([]outcome, len(r.Calls)), Connections: make([][]float64, r.Sessions)}
	var observers, calls sync.WaitGroup
	observing, stop := context.WithCancel(background)
	for i := range a.Connections {
		a.Connections[i] = []float64{}
		observers.Add(1)
		go func(connection *grpc.ClientConn, times *[]float64) {
			defer observers.Done()
			for state := connection.GetState(); connection.WaitForStateChange(observing, state); {
				if state = connection.GetState(); state == connectivity.Ready {
					*times = append(*times, time.Since(start).Seconds())
				}
			}
		}(client(i).ActiveConnection(), &a.Connections[i])
	}
	for i, call := range r.Calls {
		call, recipe, result := call, r.Recipes[call.Recipe], &a.Outcomes[i]
		time.Sleep(seconds(call.Due) - time.Since(start))
		calls.Add(1)
		go func() {
			defer calls.Done()
			ctx, cancel := context.WithDeadline(background, start.Add(seconds(call.Due+recipe.Timeout)))
			defer cancel()
			path := r.Path + "/" + call.Recipe + "/" + call.Keys[0]
			if holdWithNewLease(ctx, client(call.Session), path, seconds(recipe.Body)) != nil {
				if result.Category = "error"; ctx.Err() != nil {
					result.Category = "timeout"
				}
			}
			result.End = time.Since(start).Seconds()
		}()
	}
	calls.Wait()
	stop()
	observers.Wait()
	return a
}

// Calls that share a lease do not exclude each other, so each gets its own. Revoking it releases the lock.
func holdWithNewLease(ctx context.Context, c *clientv3.Client, path string, body time.Duration) error {
	granted, err := c.Grant(ctx, int64(ttl))
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(c, concurrency.WithLease(granted.ID))
	if err != nil {
		return err
	}
	defer session.Close()
	if err = concurrency.NewMutex(session, path).Lock(ctx); err == nil {
		time.Sleep(body)
	}
	return err
}
