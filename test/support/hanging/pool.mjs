export class Pool {
  #idle = [{}, {}];
  #waiting = [];

  acquire() {
    return new Promise((resolve) => (this.#idle.length > 0 ? resolve(this.#idle.pop()) : this.#waiting.push(resolve)));
  }

  release(connection) {
    if (this.#waiting.length > 0) {
      this.#waiting.shift()(connection);
    } else {
      this.#idle.push(connection);
    }
  }
}
