# Two guests buy tea. Then the shop's admin looks at the orders and the stock.
set -eu
jars=$(mktemp -d)
# ask USER API QUERY
ask() {
  curl -sS --fail-with-body -b "$jars/$1" -c "$jars/$1" "http://localhost:8000/$2-api" --json "$(jq -cn --arg query "$3" '{$query}')" |
    jq -ec 'if .errors or .data[].errorCode then error(tojson) else .data[] end'
}
change() { ask "$1" shop "mutation { $2 { ... on Order { code state totalWithTax } ... on ErrorResult { errorCode message } } }"; }
fill_in() {
  change "$1" "addItemToOrder(productVariantId: 1, quantity: $2)"
  change "$1" 'setCustomerForOrder(input: {firstName: "'"$1"'", lastName: "Miller", emailAddress: "'"$1"'@example.com"})'
  change "$1" 'setOrderShippingAddress(input: {streetLine1: "Ringstrasse 5", city: "Cologne", countryCode: "DE"})'
  change "$1" 'setOrderShippingMethod(shippingMethodId: [1])'
  change "$1" 'transitionOrderToState(state: "ArrangingPayment")'
}
pay() { change "$1" 'addPaymentToOrder(input: {method: "card", metadata: {}})'; }
stock() { ask admin admin '{ productVariant(id: 1) { stockLevels { stockOnHand stockAllocated } } }'; }

ask ada shop '{ products { items { name variants { id priceWithTax stockLevel } } } }'
fill_in ada 2
pay ada
fill_in bob 3
pay bob
ask admin admin 'mutation { login(username: "admin", password: "a-long-password") { ... on CurrentUser { id } ... on ErrorResult { errorCode } } }'
ask admin admin '{ orders { items { state totalQuantity totalWithTax } } }'
stock
