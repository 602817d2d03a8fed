module.exports = require('./load.cjs')('../dist/simulator/index.js');
