package pool

import "sync"

type Counter struct {
	lock  sync.Mutex
	count int
}

func (counter *Counter) Get() int {
	counter.lock.Lock()
	defer counter.lock.Unlock()
	return counter.count
}

// Add loses an update if it is held between its two locks.
func (counter *Counter) Add() {
	seen := counter.Get()
	counter.lock.Lock()
	counter.count = seen + 1
	counter.lock.Unlock()
}
