import { Client } from "vortexnetfs";

const addresses = process.env.VORTEX_ADDRESSES.split(",");
const client = new Client({ addresses, key: process.env.VORTEX_ACCESS_KEY, plaintext: true });
await client.store("/draft.txt", "hello");
await client.rename("/draft.txt", "/hello.txt");
console.log(String(await client.fetch("/hello.txt")));
client.close();
