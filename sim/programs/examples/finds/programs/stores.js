// Uses an embedded store as its manual says, and prints what that confirms and finds: `stores.js NAME`. Like stores.py.
const fs = require('node:fs');

const KEYS = [...'ghijkl'].map((letter) => `key${letter}`);
const SIZES = [20, 700, 9000, 40000];
const COMPACT_EVERY = 12;
const PAUSE_MS = 100;

const STORES = {
  async nedb() {
    const Datastore = require('@seald-io/nedb');
    const db = new Datastore({ filename: 'db.json' });
    await db.loadDatabaseAsync();
    return {
      get: async (key) => (await db.findOneAsync({ _id: key }))?.value,
      put: (key, value) => db.updateAsync({ _id: key }, { _id: key, value }, { upsert: true }),
      compact: () => db.compactDatafileAsync(),
    };
  },
  async lowdb() {
    const db = await (await import('lowdb/node')).JSONFilePreset('db.json', {});
    return { get: (key) => db.data[key], put: (key, value) => db.update((data) => Object.assign(data, { [key]: value })) };
  },
  async 'node-persist'() {
    const storage = require('node-persist');
    await storage.init({ dir: 'db', writeQueue: false });
    return { get: (key) => storage.getItem(key), put: (key, value) => storage.setItem(key, value) };
  },
  async lokijs() {
    const db = new (require('lokijs'))('db.json');
    const call = (method) => new Promise((done, fail) => method((error) => (error ? fail(error) : done())));
    await call((then) => db.loadDatabase({}, then));
    const table = db.getCollection('kv') ?? db.addCollection('kv');
    return {
      get: (key) => table.findOne({ key })?.value,
      put(key, value) {
        table.findAndRemove({ key });
        table.insert({ key, value });
        return call((then) => db.saveDatabase(then));
      },
    };
  },
};

// All processes are client 0, so each must find what the one before has written.
const say = (fact, number, fields) => fs.writeSync(1, `${JSON.stringify({ fact, id: `0.${number}`, ...fields })}\n`);
const content = (name) => `${name} ${'x'.repeat(SIZES[name % SIZES.length])}`;

async function main() {
  const store = await STORES[process.argv[2]]();
  let number = Math.floor(Math.random() * 2 ** 20) * 2 ** 10;
  async function readAll() {
    for (const key of KEYS) {
      say('read', ++number, { key, session: true });
      const text = await store.get(key);
      const name = text?.split(' ')[0] ?? null;
      say('found', number, { values: name === null || text === content(name) ? name : 'a damaged value' });
    }
  }
  await readAll();
  while (!fs.existsSync('/run/hogwash/faults-over')) {
    const key = KEYS[Math.floor(Math.random() * KEYS.length)];
    say('write', ++number, { key, value: `${number}` });
    await store.put(key, content(number));
    say('written', number);
    if (number % COMPACT_EVERY === 0) await store.compact?.();
    await new Promise((done) => setTimeout(done, PAUSE_MS));
  }
  await readAll();
  process.exit(0);
}

main();
