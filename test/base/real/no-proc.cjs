// A preload that hides /proc from the lock, as on macOS.
const fs = require('node:fs');
const { Server } = require('node:net');

const hide = (path) => String(path).replace(/^\/proc\b/, '/no-proc');
const { existsSync } = fs;
const { listen } = Server.prototype;
fs.existsSync = (path) => existsSync(hide(path));
Server.prototype.listen = function ({ path }) {
  return listen.call(this, { path: hide(path) });
};
require('node:module').syncBuiltinESMExports();
