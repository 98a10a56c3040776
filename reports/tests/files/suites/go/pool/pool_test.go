package pool

import (
	"math/rand"
	"sync"
	"testing"
	"time"
)

func TestSlow(t *testing.T) { time.Sleep(8 * time.Minute) }

func TestRace(t *testing.T) {
	defer t.Log("the last line of its log")
	var counter Counter
	var all sync.WaitGroup
	for thread := 0; thread < 2; thread++ {
		all.Add(1)
		go func() {
			defer all.Done()
			for round := 0; round < 20; round++ {
				counter.Add()
			}
		}()
	}
	all.Wait()
	if counter.Get() != 40 {
		t.Errorf("count = %d, want 40", counter.Get())
	}
}

func TestGroup(t *testing.T) {
	t.Run("fine", func(t *testing.T) { time.Sleep(8 * time.Minute) })
	t.Run("dice", func(t *testing.T) {
		if rand.New(rand.NewSource(rand.Int63())).Intn(2) == 0 {
			t.Fatal("unlucky")
		}
	})
}

func TestLease(t *testing.T) {
	begun := time.Now()
	time.Sleep(50 * time.Millisecond)
	if time.Since(begun) > 100*time.Millisecond {
		t.Fatal("the lease has run out")
	}
}
