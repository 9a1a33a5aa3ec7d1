// PostgreSQL as a reference for RunOnce and batch claims. Usage: postgresql SESSION-TIMEOUT-MS HOST:PORT
package main

import (
	"database/sql"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lib/pq"
)

var database *sql.DB

func execute(_ sql.Result, err error) { must(err) }

func prepare(statement string) *sql.Stmt {
	prepared, err := database.Prepare(statement)
	must(err)
	return prepared
}

// Reads a key's result. If there is none, a transaction inserts the unique key, which blocks other callers, and then stores the result.
func once(r request) *answer {
	execute(database.Exec("DROP TABLE IF EXISTS results; CREATE TABLE results (key text PRIMARY KEY, value bytea)"))
	read := prepare("SELECT value FROM results WHERE key = $1")
	claim := prepare("INSERT INTO results (key) VALUES ($1) ON CONFLICT DO NOTHING")
	store := prepare("UPDATE results SET value = $2 WHERE key = $1")
	call := func(number int) {
		key := fmt.Sprintf("%s/key-%d", r.Path, number)
		var value []byte
		if err := read.QueryRow(key).Scan(&value); err != sql.ErrNoRows {
			must(err)
			return
		}
		transaction, err := database.Begin()
		must(err)
		execute(transaction.Stmt(claim).Exec(key))
		execute(transaction.Stmt(store).Exec(key, []byte{1}))
		must(transaction.Commit())
	}
	response := timeCalls(r.Tasks*r.Cycles, r.Tasks, call)
	if r.IsCached {
		return timeCalls(r.Tasks*r.Cycles, r.Tasks, call)
	}
	return response
}

// Lets workers claim rows with SKIP LOCKED, and delete them in the same transaction, until none remains.
func batches(r request) *answer {
	execute(database.Exec("DROP TABLE IF EXISTS items; CREATE TABLE items (id integer PRIMARY KEY)"))
	execute(database.Exec("INSERT INTO items SELECT generate_series(1, $1::integer)", r.Count))
	claim := prepare("SELECT array(SELECT id FROM items ORDER BY id LIMIT $1 FOR UPDATE SKIP LOCKED)")
	finish := prepare("DELETE FROM items WHERE id = ANY($1)")
	var finished int64
	response := timeCalls(r.Sessions, r.Sessions, func(int) {
		for isDone := false; !isDone; {
			transaction, err := database.Begin()
			must(err)
			var ids pq.Int64Array
			must(transaction.Stmt(claim).QueryRow(r.BatchSize).Scan(&ids))
			execute(transaction.Stmt(finish).Exec(ids))
			must(transaction.Commit())
			atomic.AddInt64(&finished, int64(len(ids)))
			isDone = len(ids) == 0
		}
	})
	response.Grants = int(finished)
	return response
}

func main() {
	timeout, addresses := arguments()
	var err error
	database, err = sql.Open("postgres", "postgres://bench@"+addresses[0]+"/postgres?sslmode=disable")
	must(err)
	database.SetMaxIdleConns(64)
	// The server accepts connections before it has started.
	for end := time.Now().Add(timeout); database.Ping() != nil && time.Now().Before(end); {
		time.Sleep(50 * time.Millisecond)
	}
	respond(map[string]func(request) *answer{"once": once, "batches": batches})
}
