// Keeps CALLS calls in flight. Prints each name and ID, then the rate.
const Redis = require("ioredis");

const [port, pattern, ...numbers] = process.argv.slice(2);
const [keys, calls, connections, seconds] = numbers.map(Number);

async function main() {
  const options = { host: "127.0.0.1", port, lazyConnect: true };
  const clients = Array.from({ length: connections }, () => new Redis(options));
  await Promise.all(clients.map((client) => client.connect()));
  const start = performance.now();
  const end = start + 1000 * seconds;
  const lines = [];
  const caller = async (_, number) => {
    while (performance.now() < end) {
      const key = String(Math.floor(Math.random() * keys)).padStart(12, "0");
      const name = pattern.replace("__rand_int__", key);
      lines.push(`${name} ${await clients[number % connections].incr(name)}`);
    }
  };
  await Promise.all(Array.from({ length: calls }, caller));
  const rate = (1000 * lines.length) / (performance.now() - start);
  clients.forEach((client) => client.disconnect());
  console.log(`${lines.join("\n")}\n${rate}`);
}

main();
