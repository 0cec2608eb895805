const { runMigrations } = require("@vendure/core");

// A failed migration sets the exit code.
runMigrations(require("./config")).then(() => process.exit());
