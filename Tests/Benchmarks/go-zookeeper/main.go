// go-zookeeper's Lock as a contender. Usage: go-zookeeper SESSION-TIMEOUT-MS HOST:PORT...
package main

import (
	"time"

	"github.com/samuel/go-zookeeper/zk"
)

type quiet struct{}

func (quiet) Printf(string, ...interface{}) {}

var (
	servers  []string
	timeout  time.Duration
	sessions []*zk.Conn
)

func session(index int) *zk.Conn {
	for len(sessions) <= index {
		server := servers[len(sessions)%len(servers)]
		connection, events, err := zk.Connect([]string{server}, timeout, zk.WithLogger(quiet{}))
		if err != nil {
			panic(err)
		}
		for event := range events {
			if event.State == zk.StateHasSession {
				break
			}
		}
		go func() {
			for range events {
			}
		}()
		sessions = append(sessions, connection)
	}
	return sessions[index]
}

func newLock(path string, index int) *zk.Lock {
	return zk.NewLock(session(index), path, zk.WorldACL(zk.PermAll))
}

type zooKeeper struct{}

type connection struct{ *zk.Conn }

func (zooKeeper) contender(number, sessions int) contender {
	return connection{session(number % sessions)}
}

func (zooKeeper) awaitQueue(path string, length int) bool {
	awaitLength(path, length)
	return true
}

func (c connection) acquire(path string) func() {
	lock := zk.NewLock(c.Conn, path, zk.WorldACL(zk.PermAll))
	must(lock.Lock())
	return func() { must(lock.Unlock()) }
}

func (c connection) roundTrip(path string) {
	_, _, err := c.Exists(path)
	must(err)
}

func awaitLength(path string, length int) {
	for {
		_, stat, err := session(0).Exists(path)
		must(err)
		if int(stat.NumChildren) >= length {
			return
		}
	}
}

func main() {
	timeout, servers = arguments()
	serve(zooKeeper{}, map[string]func(request) *answer{"keys": keys, "idle": idle})
}
