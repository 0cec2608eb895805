// Adds the column of the field origin in config.js.
exports.Origin1800000000000 = class Origin1800000000000 {
  up(runner) {
    return runner.query('ALTER TABLE product ADD "customFieldsOrigin" varchar(255)');
  }
};
