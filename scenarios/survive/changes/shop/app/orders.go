package main

import (
	"encoding/json"
	"net/http"
)

type Order struct {
	ID       int    `json:"id"`
	SKU      string `json:"sku"`
	Quantity int    `json:"quantity"`
	Total    int    `json:"total"`
	Currency string `json:"currency"`
	Status   string `json:"status"`
	Note     string `json:"note"`
}

const columns = "id, sku, quantity, quantity * cents, status, note"

func scan(row interface{ Scan(...any) error }) (Order, error) {
	o := Order{Currency: currency}
	err := row.Scan(&o.ID, &o.SKU, &o.Quantity, &o.Total, &o.Status, &o.Note)
	return o, err
}

func addOrder(r *http.Request, customer string) (any, error) {
	var o Order
	if json.NewDecoder(r.Body).Decode(&o) != nil || o.Quantity < 1 || o.Quantity > 1000 {
		return nil, errInput
	}
	return scan(db.QueryRow(`INSERT INTO orders (customer_id, sku, quantity, cents, note)
		SELECT $1, sku, $3::integer, cents, $4 FROM products WHERE sku = $2
		RETURNING `+columns, customer, o.SKU, o.Quantity, o.Note))
}

func getOrder(_ *http.Request, id string) (any, error) {
	return scan(db.QueryRow("SELECT "+columns+" FROM orders WHERE id = $1", id))
}

func editOrder(r *http.Request, id string) (any, error) {
	var o Order
	if json.NewDecoder(r.Body).Decode(&o) != nil {
		return nil, errInput
	}
	return scan(db.QueryRow("UPDATE orders SET note = $2 WHERE id = $1 RETURNING "+columns, id, o.Note))
}

func payOrder(_ *http.Request, id string) (any, error) {
	return scan(db.QueryRow("UPDATE orders SET status = 'paid' WHERE id = $1 RETURNING "+columns, id))
}

func listOrders(r *http.Request, id string) (any, error) {
	customer, err := getCustomer(r, id)
	if err != nil {
		return nil, err
	}
	rows, err := db.Query("SELECT "+columns+" FROM orders WHERE customer_id = $1 ORDER BY id", id)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	orders := []Order{}
	for rows.Next() {
		o, err := scan(rows)
		if err != nil {
			return nil, err
		}
		orders = append(orders, o)
	}
	return map[string]any{"customer": customer, "orders": orders}, rows.Err()
}
