// The steps of clients_test.py with the AWS SDK for JavaScript.
// usage: node sdk_client.js URL BUCKET (store DIRECTORY | copy | fetch NAME DIRECTORY | remove)
const fs = require("node:fs");
const path = require("node:path");
const {pipeline} = require("node:stream/promises");
const sdk = require("@aws-sdk/client-s3");
const {Upload} = require("@aws-sdk/lib-storage");

const PARTS_FROM = 8 << 20;
const [endpoint, Bucket, step, ...words] = process.argv.slice(2);
const client = new sdk.S3({endpoint, forcePathStyle: true});

async function keys(Prefix) {
  const found = [];
  for await (const page of sdk.paginateListObjectsV2({client, pageSize: 7}, {Bucket, Prefix}))
    found.push(...(page.Contents ?? []).map((object) => object.Key));
  return found;
}

async function remove(doomed) {
  if (doomed.length === 0) return;
  const {Errors} = await client.deleteObjects({Bucket, Delete: {Objects: doomed.map((Key) => ({Key}))}});
  if (Errors) throw new Error(JSON.stringify(Errors));
}

const steps = {
  async store(top) {
    const names = fs.readdirSync(top, {recursive: true}).filter((name) => fs.statSync(path.join(top, name)).isFile());
    for (const name of names) {
      // A stream is sent in chunks, with its checksum behind them.
      const file = path.join(top, name), size = fs.statSync(file).size;
      const params = {Bucket, Key: "tree/" + name, Body: fs.createReadStream(file)};
      await (size < PARTS_FROM ? client.putObject({...params, ContentLength: size}) : new Upload({client, params}).done());
    }
    await remove((await keys("tree/")).filter((key) => !names.includes(key.slice("tree/".length))));
  },
  async copy() {
    for (const key of await keys("tree/"))
      await client.copyObject({Bucket, Key: key.replace("tree", "copy"), CopySource: encodeURIComponent(`${Bucket}/${key}`)});
  },
  async fetch(name, top) {
    for (const Key of await keys(name + "/")) {
      const file = path.join(top, Key.slice(name.length));
      fs.mkdirSync(path.dirname(file), {recursive: true});
      await pipeline((await client.getObject({Bucket, Key})).Body, fs.createWriteStream(file));
    }
  },
  remove: async () => remove(await keys("")),
};

steps[step](...words).then(() => client.destroy());
