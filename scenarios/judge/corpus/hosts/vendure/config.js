import { dummyPaymentHandler } from "@vendure/core";

export const config = {
  apiOptions: { port: 8000 },
  authOptions: {
    superadminCredentials: { identifier: "admin", password: "a-long-password" },
    cookieOptions: { secret: "7c1f0b6e52a94d38b1e7f3a09c5d2846" },
  },
  dbConnectionOptions: { type: "postgres", url: process.env.DATABASE_URL },
  paymentOptions: { paymentMethodHandlers: [dummyPaymentHandler] },
};
