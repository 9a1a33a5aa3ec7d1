package main

import (
	"fmt"

	"go.etcd.io/etcd/clientv3/concurrency"
)

// Computes the result of each key once, under a mutex. The keys differ, so the calls can share one lease.
func once(r request) *answer {
	session := lease(0, 1)
	callAll := func(result string) *answer {
		return timeCalls(r.Tasks*r.Cycles, r.Tasks, func(number int) {
			if value := onceValue(session, fmt.Sprintf("%s/key-%d", r.Path, number), result); value != "1" {
				must(fmt.Errorf("key %d has the result %q", number, value))
			}
		})
	}
	response := callAll("1")
	if r.IsCached {
		return callAll("2")
	}
	return response
}

func onceValue(session *concurrency.Session, path, result string) string {
	if stored, exists := readResult(session, path); exists {
		return stored
	}
	mutex := concurrency.NewMutex(session, path+"/lock")
	must(mutex.Lock(background))
	defer func() { must(mutex.Unlock(background)) }()
	if stored, exists := readResult(session, path); exists {
		return stored
	}
	_, err := session.Client().Put(background, path+"/result", result)
	must(err)
	return result
}

// The read is linearizable, so it returns no result that was deleted before it began.
func readResult(session *concurrency.Session, path string) (string, bool) {
	response, err := session.Client().Get(background, path+"/result")
	must(err)
	if len(response.Kvs) == 0 {
		return "", false
	}
	return string(response.Kvs[0].Value), true
}
