package main

import (
	"context"
	"strconv"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

// Locks a new key for each arrival, over one connection and one lease.
func arrivals(r request) *answer {
	// Overload can delay the renewals of a lease, so this one outlasts the schedule without them.
	session, err := concurrency.NewSession(client(0), concurrency.WithTTL(ttl+int(r.Schedule.Seconds)))
	must(err)
	defer session.Close()
	defer deleteKeys(r.Path + "/")
	return &answer{Tally: r.Schedule.run(func(ctx context.Context, number int, granted func()) error {
		mutex := concurrency.NewMutex(session, r.Path+"/key-"+strconv.Itoa(number))
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		granted()
		return mutex.Unlock(background)
	})}
}

// Deletes the keys that timed-out calls have left behind, a few at a time. Revoking their lease would delete them in one
// large transaction, after which etcd 3.4 stays several times slower.
func deleteKeys(prefix string) {
	found, err := client(0).Get(background, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	must(err)
	var batch []clientv3.Op
	for index, entry := range found.Kvs {
		batch = append(batch, clientv3.OpDelete(string(entry.Key)))
		if len(batch) == 64 || index == len(found.Kvs)-1 {
			_, err := client(0).Txn(background).Then(batch...).Commit()
			must(err)
			batch = nil
		}
	}
}
