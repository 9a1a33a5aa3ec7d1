package main

// Locks many keys over one session.
func keys(r request) *answer {
	// Connect before the measurement starts.
	session(0)
	return lockKeys(r, func(_ int, path string) func() {
		lock := newLock(path, 0)
		must(lock.Lock())
		return func() { must(lock.Unlock()) }
	})
}
