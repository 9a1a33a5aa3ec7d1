// The single-instance lock from Redis's documentation as a contender, over redigo. Usage: redis LEASE-MS HOST:PORT
//
// A contender sets the key unless it exists, and a script deletes the key if it still has the contender's value. There
// is no queue, fencing token or renewal.
package main

import (
	"math/rand"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
)

// A waiter retries after a random delay that averages 100 ms, the fixed delay of redis-py.
const shortestDelay, delayRange = 50 * time.Millisecond, 100 * time.Millisecond

var unlock = redis.NewScript(1, `if redis.call("get", KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call("del", KEYS[1])`)

// All contenders share a pool with one connection for each concurrent request.
type client struct {
	pool     *redis.Pool
	lease    time.Duration
	prefix   string
	attempts int64
}

func (c *client) contender(_, _ int) contender { return c }

func (c *client) awaitQueue(string, int) bool { return false }

func (c *client) do(command string, arguments ...interface{}) interface{} {
	connection := c.pool.Get()
	defer connection.Close()
	reply, err := connection.Do(command, arguments...)
	must(err)
	return reply
}

func (c *client) roundTrip(path string) { c.do("EXISTS", path) }

func (c *client) acquire(path string) func() {
	value := c.prefix + strconv.FormatInt(atomic.AddInt64(&c.attempts, 1), 10)
	for c.do("SET", path, value, "NX", "PX", c.lease.Milliseconds()) == nil {
		time.Sleep(shortestDelay + time.Duration(rand.Int63n(int64(delayRange))))
	}
	return func() {
		connection := c.pool.Get()
		defer connection.Close()
		deleted, err := redis.Int(unlock.Do(connection, path, value))
		must(err)
		if deleted != 1 {
			panic("the lease of " + path + " expired before its release")
		}
	}
}

func main() {
	lease, servers := arguments()
	dial := func() (redis.Conn, error) { return redis.Dial("tcp", servers[0]) }
	c := &client{pool: &redis.Pool{Dial: dial, MaxIdle: 128}, lease: lease, prefix: strconv.Itoa(os.Getpid()) + "-"}
	keys := func(r request) *answer {
		return lockKeys(r, func(_ int, path string) func() { return c.acquire(path) })
	}
	serve(c, map[string]func(request) *answer{"keys": keys})
}
