// node manual_search.cjs WORKER INDEX QUERY...
// Asks the site's search worker as its page does, and prints the address of each first result.
const fs = require("node:fs");
const vm = require("node:vm");

const [worker, file, ...queries] = process.argv.slice(2);
const SETUP = 0;
const QUERY = 2;
const filter = {
  input: { type: "operator", data: { operator: "and", operands: [] } },
  aggregation: { input: [{ type: "term", data: { field: "tags" } }] },
};

function ask(type, data) {
  return new Promise((resolve) => {
    self.postMessage = resolve;
    self.onmessage({ data: structuredClone({ type, data }) });
  });
}

async function main() {
  globalThis.self = globalThis;
  vm.runInThisContext(fs.readFileSync(worker, "utf8"));
  const index = JSON.parse(fs.readFileSync(file, "utf8"));
  await ask(SETUP, index);
  const found = [];
  for (const input of queries) {
    const [first] = (await ask(QUERY, { input, filter })).data.items;
    found.push(first ? index.items[first.id].location : null);
  }
  console.log(JSON.stringify(found));
}

main();
