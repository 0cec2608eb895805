// Makes the store that moves in: Vendure's tables from before the example's migration, with one upload on a disk.
const { AssetServerPlugin } = require("@vendure/asset-server-plugin");
const { AssetService, DefaultSearchPlugin, bootstrap } = require("@vendure/core");
const fs = require("node:fs");

async function fill() {
  const app = await bootstrap({
    apiOptions: { port: 3000 },
    authOptions: { superadminCredentials: { identifier: "admin", password: "as-on-the-old-site" } },
    dbConnectionOptions: { type: "postgres", url: process.env.DATABASE_URL, synchronize: true },
    paymentOptions: { paymentMethodHandlers: [] },
    plugins: [DefaultSearchPlugin, AssetServerPlugin.init({ route: "assets", assetUploadDir: `${process.cwd()}/uploads` })],
  });
  fs.writeFileSync("old.svg", '<svg xmlns="http://www.w3.org/2000/svg" width="8" height="8"/>');
  await app.get(AssetService).createFromFileStream(fs.createReadStream("old.svg"));
  process.exit();
}

fill();
