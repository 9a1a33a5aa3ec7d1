// etcd's concurrency.Mutex as a contender. Usage: etcd SESSION-TIMEOUT-MS HOST:PORT...
package main

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

var (
	background = context.Background()
	servers    []string
	ttl        int
	clients    []*clientv3.Client
	leases     = map[int]*concurrency.Session{}
)

// A connection. What is a session in ZooKeeper is a connection and a lease here.
func client(index int) *clientv3.Client {
	for len(clients) <= index {
		server := servers[len(clients)%len(servers)]
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{server}, DialTimeout: 10 * time.Second})
		must(err)
		clients = append(clients, c)
	}
	return clients[index]
}

// A mutex's key is made of its lease, so contenders for one lock need a lease each.
func lease(contender, connections int) *concurrency.Session {
	if leases[contender] == nil {
		session, err := concurrency.NewSession(client(contender%connections), concurrency.WithTTL(ttl))
		must(err)
		leases[contender] = session
	}
	return leases[contender]
}

type etcd struct{}

type leaseHolder struct{ *concurrency.Session }

func (etcd) contender(number, sessions int) contender { return leaseHolder{lease(number, sessions)} }

func (etcd) awaitQueue(path string, length int) bool {
	awaitLength(path, length)
	return true
}

func (h leaseHolder) acquire(path string) func() {
	mutex := concurrency.NewMutex(h.Session, path)
	must(mutex.Lock(background))
	return func() { must(mutex.Unlock(background)) }
}

func (h leaseHolder) roundTrip(path string) {
	_, err := h.Client().Get(background, path)
	must(err)
}

// Acquires many locks, and keeps them until the process ends.
func holdMany(r request) *answer {
	holders := connect(etcd{}, r.Sessions, r.Sessions)
	return timeCalls(r.Locks, 64, func(number int) {
		holders[number%len(holders)].acquire(fmt.Sprintf("%s/held-%d-lock", r.Path, number))
	})
}

func awaitLength(path string, length int) {
	for {
		found, err := client(0).Get(background, path+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		must(err)
		if int(found.Count) >= length {
			return
		}
	}
}

func main() {
	timeout, addresses := arguments()
	ttl, servers = int(timeout.Seconds()), addresses
	serve(etcd{}, map[string]func(request) *answer{
		"keys": keys, "arrivals": arrivals, "fleet": fleet, "recovery": recovery, "idle": idle,
		"chain": chainOfLocksOrLeaders, "hold-many": holdMany, "once": once, "batches": batches,
	})
}
