// A service for `groundhog exec --http` that keeps its ids in memory. Usage: service.js PORT|stdin [MODE]
//
// With `stdin`, it is a concurrent JSON-lines program instead. The modes are:
// races    Waits between the check and the write.
// caches   Answers a copy with status 200 too.
// verifies Checks the header Signature, an HMAC of the Webhook-Id with the key `k`.
// hangs    Never responds.
// floods   Reports an act in an endless loop.
// garbage  Responds with something other than HTTP.
const [port, mode] = process.argv.slice(2);
const seen = new Set();

async function isNew(id) {
  if (seen.has(id)) return false;
  if (mode === "races") await new Promise((resolve) => setTimeout(resolve, 1));
  seen.add(id);
  return true;
}

async function answer(line) {
  const { do: kind, id, request } = JSON.parse(line);
  if (kind === "open") return console.log('{"ready":true,"concurrent":true}');
  console.log(JSON.stringify({ request, verdict: (await isNew(id)) ? "accept" : "refuse" }));
}

async function respond(request, response) {
  if (mode === "hangs") return;
  if (mode === "garbage") return request.socket.end("hello\r\n");
  const id = request.headers["webhook-id"];
  const longLine = `charged ${id} ${"x".repeat(60000)}\n`;
  while (mode === "floods") await new Promise((resolve) => process.stdout.write(longLine, resolve));
  const signature = require("node:crypto").createHmac("sha256", "k").update(id).digest("hex");
  if (mode === "verifies" && request.headers.signature !== signature) response.statusCode = 401;
  else if (await isNew(id)) console.log(`charged ${id}`);
  else if (mode !== "caches") response.statusCode = 409;
  response.end("thanks");
}

if (port === "stdin") require("node:readline").createInterface({ input: process.stdin }).on("line", answer);
else require("node:http").createServer(respond).listen(Number(port), "127.0.0.1");
