package main

import (
	"fmt"
	"math/rand"
	"sync"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

// Stands in for the application's database.
type rowTable struct {
	sync.Mutex
	isFinished []bool
}

// Returns the next unfinished rows, and continues with the first row after the last.
func (t *rowTable) unfinished(limit, start int) (rows []int) {
	t.Lock()
	defer t.Unlock()
	for offset := 0; offset < len(t.isFinished) && len(rows) < limit; offset++ {
		if row := (start + offset) % len(t.isFinished); !t.isFinished[row] {
			rows = append(rows, row)
		}
	}
	return rows
}

func (t *rowTable) finish(rows []int) {
	t.Lock()
	defer t.Unlock()
	for _, row := range rows {
		t.isFinished[row] = true
	}
}

// Lets one worker for each lease claim and finish batches, until all rows of a table are finished.
func batches(r request) *answer {
	table := &rowTable{isFinished: make([]bool, r.Count)}
	sessions := make([]*concurrency.Session, r.Sessions)
	for worker := range sessions {
		sessions[worker] = lease(worker, r.Sessions)
	}
	candidates := func(worker int) []int {
		if r.HasOwnRows {
			return table.unfinished(2*r.BatchSize, worker*r.Count/r.Sessions)
		}
		rows := table.unfinished(2*r.BatchSize*r.Sessions, 0)
		rand.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		return rows
	}
	response := timeCalls(r.Sessions, r.Sessions, func(worker int) {
		for rows := candidates(worker); len(rows) > 0; rows = candidates(worker) {
			claimed := claimRows(sessions[worker], r.Path, rows, r.BatchSize)
			table.finish(claimed)
			releaseRows(sessions[worker], r.Path, claimed)
		}
	})
	response.Grants = r.Count
	return response
}

func rowKeys(path string, row int) (claim, record string) {
	return fmt.Sprintf("%s/claims/%d", path, row), fmt.Sprintf("%s/attempts/%d", path, row)
}

// Requests as many rows concurrently as are still needed. The version of a row's record counts its attempts.
func claimRows(session *concurrency.Session, path string, rows []int, limit int) (claimed []int) {
	var mutex sync.Mutex
	for len(rows) > 0 && len(claimed) < limit {
		count := limit - len(claimed)
		if count > len(rows) {
			count = len(rows)
		}
		timeCalls(count, count, func(index int) {
			claim, record := rowKeys(path, rows[index])
			response, err := session.Client().Txn(background).
				If(clientv3.Compare(clientv3.CreateRevision(claim), "=", 0)).
				Then(clientv3.OpPut(claim, "", clientv3.WithLease(session.Lease())), clientv3.OpPut(record, "worker")).
				Commit()
			must(err)
			mutex.Lock()
			defer mutex.Unlock()
			if response.Succeeded {
				claimed = append(claimed, rows[index])
			}
		})
		rows = rows[count:]
	}
	return claimed
}

func releaseRows(session *concurrency.Session, path string, rows []int) {
	timeCalls(len(rows), len(rows), func(index int) {
		claim, record := rowKeys(path, rows[index])
		_, err := session.Client().Txn(background).
			If(clientv3.Compare(clientv3.LeaseValue(claim), "=", session.Lease())).
			Then(clientv3.OpDelete(claim), clientv3.OpDelete(record)).
			Commit()
		must(err)
	})
}
