const { bootstrapWorker } = require("@vendure/core");

bootstrapWorker(require("./config"))
  .then(worker => worker.startJobQueue())
  .then(worker => worker.startHealthCheckServer({ port: Number(process.env.PORT), hostname: "0.0.0.0" }));
