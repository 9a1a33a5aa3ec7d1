package main

import (
	"context"
	"strconv"

	"go.etcd.io/etcd/clientv3/concurrency"
)

// Locks a new key for each arrival, over one connection and one lease.
func arrivals(r request) *answer {
	// Overload can delay the renewals of a lease, so this one outlasts the schedule without them.
	session, err := concurrency.NewSession(client(0), concurrency.WithTTL(ttl+int(r.Schedule.Seconds)))
	must(err)
	// Revoking the lease deletes the keys that timed-out calls have left behind.
	defer session.Close()
	return &answer{Tally: r.Schedule.run(func(ctx context.Context, number int, granted func()) error {
		mutex := concurrency.NewMutex(session, r.Path+"/key-"+strconv.Itoa(number))
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		granted()
		return mutex.Unlock(background)
	})}
}
