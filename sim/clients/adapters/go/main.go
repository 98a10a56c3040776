package main // An adapter for etcd.

import (
	"encoding/json"
	etcd "go.etcd.io/etcd/client/v3"
	"os"
)

func main() {
	var db *etcd.Client
	var r struct{ Op, Host, Key, Value string }
	for in := json.NewDecoder(os.Stdin); in.Decode(&r) == nil; {
		answer, err := map[string]any{"ok": nil}, error(nil)
		var got *etcd.GetResponse
		if r.Op == "open" {
			db, err = etcd.NewFromURL(r.Host + ":2379")
			answer["ok"] = []string{"get", "put"}
		} else if r.Op == "put" {
			_, err = db.Put(db.Ctx(), r.Key, r.Value)
		} else if got, err = db.Get(db.Ctx(), r.Key); err == nil && got.Count > 0 {
			answer["ok"] = string(got.Kvs[0].Value)
		}
		if err != nil {
			answer = map[string]any{"unknown": err.Error()}
		}
		json.NewEncoder(os.Stdout).Encode(answer)
	}
}
