// A common way to send BIGINT columns as JSON. It would throw after a restart if the property
// outlived its process.
Object.defineProperty(BigInt.prototype, 'toJSON', {
  value() {
    return this.toString();
  },
});

require('node:http')
  .createServer((_, response) => response.end(JSON.stringify(BigInt(`0x${crypto.randomUUID().replaceAll('-', '')}`))))
  .listen(process.env.PORT);
