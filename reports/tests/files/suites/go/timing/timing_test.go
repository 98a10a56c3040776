package timing

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// More goroutines than cores sleep for a microsecond, and each gets its turns.
func TestShortSleeps(t *testing.T) {
	var all sync.WaitGroup
	begun := time.Now()
	for range 12 {
		all.Add(1)
		go func() {
			defer all.Done()
			rounds := 0
			for ; time.Since(begun) < 30*time.Millisecond; rounds++ {
				time.Sleep(time.Microsecond)
			}
			if rounds < 10 {
				t.Error("rounds:", rounds)
			}
		}()
	}
	all.Wait()
}

// It fails by a lost update, and also if the worker is late.
func TestRaceAndSleep(t *testing.T) {
	var count, steps atomic.Int32
	go func() {
		count.Add(1)
		for range 20 {
			steps.Add(1)
		}
	}()
	count.Store(count.Load() + 1)
	time.Sleep(12 * time.Millisecond)
	if count.Load() != 2 || steps.Load() != 20 {
		t.Fatal("not done")
	}
}

// A few brief stalls add up to its sleep.
func TestShortMargin(t *testing.T) {
	var steps atomic.Int32
	go func() {
		for range 40 {
			steps.Add(1)
		}
	}()
	time.Sleep(2 * time.Millisecond)
	if steps.Load() != 40 {
		t.Fatal("not done")
	}
}
