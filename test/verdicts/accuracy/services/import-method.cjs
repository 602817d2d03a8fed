// Generates sequential ids in CommonJS. A module loader must not mistake the method for a dynamic
// import.
const { createServer } = require('node:http');

class Catalogue {
  size = 0;

  import(rows) {
    this.size += rows.length;
    return this.size;
  }
}

const catalogue = new Catalogue();
createServer((_, response) => response.end(String(catalogue.import(['row'])))).listen(process.env.PORT);
