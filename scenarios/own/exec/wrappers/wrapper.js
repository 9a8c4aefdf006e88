const fs = require("node:fs");

// Call your own code here.
async function isNew(id) {
  if (fs.existsSync(id)) return false;
  fs.writeFileSync(id, "");
  const directory = fs.openSync(".", "r");
  fs.fsyncSync(directory);
  fs.closeSync(directory);
  return true;
}

(async () => {
  for await (const line of require("node:readline").createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    if (request.do === "open") console.log(JSON.stringify({ ready: true }));
    else console.log(JSON.stringify({ verdict: (await isNew(request.id)) ? "accept" : "refuse" }));
  }
})();
