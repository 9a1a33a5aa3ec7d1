package main

import "go.etcd.io/etcd/clientv3/concurrency"

// etcd's concurrency.Election, which the chain workload treats like a lock.
type elections struct{ etcd }

type candidate struct{ leaseHolder }

func (elections) contender(number, sessions int) contender {
	return candidate{leaseHolder{lease(number, sessions)}}
}

func (c candidate) acquire(path string) func() {
	election := concurrency.NewElection(c.Session, path)
	must(election.Campaign(background, "candidate"))
	return func() { must(election.Resign(background)) }
}

func chainOfLocksOrLeaders(r request) *answer {
	if r.Recipe.Kind == "election" {
		return chain(elections{}, r)
	}
	return chain(etcd{}, r)
}
