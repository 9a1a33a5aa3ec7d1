package main

import "go.etcd.io/etcd/clientv3/concurrency"

// Leases on the first connection. Those that lease() caches may belong to other connections.
var keyLeases []*concurrency.Session

// Locks many keys over one connection. The tasks share one lease unless there are hot keys, because mutexes with the
// same lease do not exclude each other.
func keys(r request) *answer {
	count := 1
	if r.HotKeys > 0 {
		count = r.Tasks
	}
	for len(keyLeases) < count {
		session, err := concurrency.NewSession(client(0), concurrency.WithTTL(ttl))
		must(err)
		keyLeases = append(keyLeases, session)
	}
	return lockKeys(r, func(task int, path string) func() {
		mutex := concurrency.NewMutex(keyLeases[task%count], path)
		must(mutex.Lock(background))
		return func() { must(mutex.Unlock(background)) }
	})
}
