// Usage: node express_webhook.js LISTEN_PORT REDIS_PORT [--get-then-set]. Its request file is webhook.toml.
const express = require("express");
const Redis = require("ioredis");

const [listenPort, redisPort, mode] = process.argv.slice(2);
const redis = new Redis(Number(redisPort), "127.0.0.1");

const CHARGE_ONCE = "if redis.call('SET', KEYS[1], 1, 'NX') then redis.call('RPUSH', KEYS[2], KEYS[1]) end";

async function charge(id) {
  if (mode !== "--get-then-set") return redis.eval(CHARGE_ONCE, 2, id, "charges");
  // Another request can run during this await, even in the same process.
  if (!(await redis.get(id))) await redis.multi().set(id, 1).rpush("charges", id).exec();
}

const app = express();
app.post("/webhook", async (request, response) => {
  await charge(request.get("Webhook-Id"));
  response.sendStatus(200);
});
app.listen(Number(listenPort), "127.0.0.1");
