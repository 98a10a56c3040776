package main

import (
	"encoding/json"
	"net/http"
)

type Customer struct {
	ID    int    `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
}

func addCustomer(r *http.Request, _ string) (any, error) {
	var c Customer
	if json.NewDecoder(r.Body).Decode(&c) != nil {
		return nil, errInput
	}
	err := db.QueryRow("INSERT INTO customers (name, email) VALUES ($1, $2) RETURNING id", c.Name, c.Email).Scan(&c.ID)
	return c, err
}

func getCustomer(_ *http.Request, id string) (any, error) {
	var c Customer
	err := db.QueryRow("SELECT id, name, email FROM customers WHERE id = $1", id).Scan(&c.ID, &c.Name, &c.Email)
	return c, err
}
