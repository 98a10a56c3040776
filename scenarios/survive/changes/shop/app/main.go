// A shop with customers and orders.
package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"net/http"
	"os"

	"github.com/gorilla/mux"
	_ "github.com/lib/pq"
)

var db *sql.DB
var currency = setting("CURRENCY")
var errInput = errors.New("invalid input")

func setting(name string) string {
	value := os.Getenv(name)
	if value == "" {
		log.Fatalf("%s is not set", name)
	}
	return value
}

type handler func(r *http.Request, id string) (any, error)

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer, err := h(r, mux.Vars(r)["id"])
	switch {
	case errors.Is(err, errInput):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, sql.ErrNoRows):
		http.NotFound(w, r)
	case err != nil:
		log.Printf("%s %s: %v", r.Method, r.URL, err)
		http.Error(w, "internal error", http.StatusInternalServerError)
	default:
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(answer)
	}
}

func ready(*http.Request, string) (any, error) {
	_, err := db.Exec("SELECT 1 FROM products LIMIT 1")
	return "ok", err
}

func main() {
	address := flag.String("listen", ":8000", "the address to serve")
	flag.Parse()
	var err error
	if db, err = sql.Open("postgres", setting("DATABASE_URL")); err != nil {
		log.Fatal(err)
	}
	router := mux.NewRouter()
	router.Handle("/ready", handler(ready)).Methods("GET")
	router.Handle("/customers", handler(addCustomer)).Methods("POST")
	router.Handle("/customers/{id:[0-9]+}", handler(getCustomer)).Methods("GET")
	router.Handle("/customers/{id:[0-9]+}/orders", handler(addOrder)).Methods("POST")
	router.Handle("/customers/{id:[0-9]+}/orders", handler(listOrders)).Methods("GET")
	router.Handle("/orders/{id:[0-9]+}", handler(getOrder)).Methods("GET")
	router.Handle("/orders/{id:[0-9]+}", handler(editOrder)).Methods("PATCH")
	router.Handle("/orders/{id:[0-9]+}/pay", handler(payOrder)).Methods("POST")
	log.Fatal(http.ListenAndServe(*address, router))
}
