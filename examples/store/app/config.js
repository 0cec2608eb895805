// The settings of Vendure. Nothing here knows of a failover: both servers are on localhost, and the uploads are in a bucket.
const { AssetServerPlugin, configureS3AssetStorage } = require("@vendure/asset-server-plugin");
const { DefaultSearchPlugin } = require("@vendure/core");
const { BullMQJobQueuePlugin } = require("@vendure/job-queue-plugin/package/bullmq");

const { env } = process;

module.exports = {
  apiOptions: { port: Number(env.PORT), trustProxy: 1, cors: false, csrfPrevention: true },
  authOptions: {
    tokenMethod: ["cookie", "bearer"],
    cookieOptions: { secret: env.COOKIE_SECRET },
    superadminCredentials: { identifier: "admin", password: env.ADMIN_PASSWORD },
  },
  dbConnectionOptions: { type: "postgres", url: env.DATABASE_URL, migrations: [`${__dirname}/migrations/*.js`] },
  paymentOptions: { paymentMethodHandlers: [] },
  customFields: { Product: [{ name: "origin", type: "string" }] },
  plugins: [
    DefaultSearchPlugin,
    BullMQJobQueuePlugin.init({
      connection: { host: "localhost", port: Number(env.REDIS_PORT), password: env.REDIS_PASSWORD, maxRetriesPerRequest: null },
    }),
    AssetServerPlugin.init({
      route: "assets",
      assetUploadDir: "/tmp/assets",
      // The client of S3 takes its address, region and key from the variables AWS_….
      storageStrategyFactory: configureS3AssetStorage({ bucket: env.BUCKET, nativeS3Configuration: { forcePathStyle: true } }),
    }),
  ],
};
