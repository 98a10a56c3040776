// Makes the tables, and a shop with one country and two products.
import { bootstrap } from "@vendure/core";
import { populate } from "@vendure/core/cli/index.js";
import { config } from "./config.js";

const shop = {
  defaultLanguage: "en",
  defaultZone: "Europe",
  countries: [{ name: "Germany", code: "DE", zone: "Europe" }],
  taxRates: [{ name: "Standard", percentage: 19 }],
  shippingMethods: [{ name: "Parcel", price: 500 }],
  paymentMethods: [
    { name: "Card", handler: { code: "dummy-payment-handler", arguments: [{ name: "automaticSettle", value: "true" }] } },
  ],
  collections: [],
};
const dbConnectionOptions = { ...config.dbConnectionOptions, synchronize: true };
await populate(() => bootstrap({ ...config, dbConnectionOptions }), shop, "products.csv");
process.exit(0);
