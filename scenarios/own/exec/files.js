// Remembers packet ids in a JSON file, which it replaces by writing a new file and renaming it.
// Usage: node files.js [both|file|directory|nothing]. The argument selects what is fsynced; only `both` is safe.
const fs = require("node:fs");
const readline = require("node:readline");

const mode = process.argv[2] ?? "both";
if (!["both", "file", "directory", "nothing"].includes(mode)) throw new Error(`unknown mode: ${mode}`);
const seen = new Set(fs.existsSync("seen.json") ? JSON.parse(fs.readFileSync("seen.json", "utf8")) : []);

function fsync(path) {
  const descriptor = fs.openSync(path, "r");
  fs.fsyncSync(descriptor);
  fs.closeSync(descriptor);
}

function answer(request) {
  if (request.do === "open") return { ready: true };
  if (seen.has(request.id)) return { verdict: "refuse", reason: "replay" };
  seen.add(request.id);
  fs.writeFileSync("seen.tmp", JSON.stringify([...seen]));
  if (mode === "both" || mode === "file") fsync("seen.tmp");
  fs.renameSync("seen.tmp", "seen.json");
  if (mode === "both" || mode === "directory") fsync(".");
  return { verdict: "accept" };
}

readline.createInterface({ input: process.stdin }).on("line", (line) => {
  console.log(JSON.stringify(answer(JSON.parse(line))));
});
