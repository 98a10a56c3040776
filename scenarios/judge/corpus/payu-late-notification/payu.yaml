openapi: 3.0.3
info: { title: What the shop needs of PayU, version: "2.1" }
servers: [{ url: "http://payu.example.com" }]
paths:
  /pl/standard/user/oauth/authorize:
    post:
      responses:
        "200":
          description: A token
          content:
            application/json:
              example: { access_token: token-of-the-test, token_type: bearer, expires_in: 43199 }
  /api/v2_1/orders/:
    post:
      responses:
        "200":
          description: A new order
          content:
            application/json:
              example: { status: { statusCode: SUCCESS }, orderId: WZHF5FFDRJ, redirectUri: "http://payu.example.com/pay" }
