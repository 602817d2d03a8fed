'use strict';
const { join } = require('node:path');
const { promisify } = require('node:util');

/**
 * Performs random file operations and returns their results. Runs on a real disk and on a simulated
 * one. `operations` has for each its form (`sync`, `callback` or `promise`), its name and its
 * arguments. Paths among these begin with `@`, descriptors are objects with a number.
 */
module.exports = async function runFileOperations(fs, base, operations) {
  /** A descriptor that no file has. */
  const unused = 12345;
  const descriptors = [];
  const results = [];
  const inBase = (value) => JSON.parse(JSON.stringify(value ?? null).replaceAll(base, '@'));
  const format = (value) => {
    if (value instanceof fs.Stats) {
      return [value.isFile(), value.isDirectory(), value.isFile() && value.size, value.mode];
    }
    if (value instanceof fs.Dirent) {
      return [value.name, value.isFile(), value.isDirectory(), inBase(value.parentPath)];
    }
    if (Buffer.isBuffer(value)) {
      return value.toString('latin1');
    }
    // The order of a real directory is that of its disk.
    if (Array.isArray(value)) {
      return value.map(format).sort((a, b) => (String(a) < String(b) ? -1 : 1));
    }
    return inBase(value);
  };
  for (const [form, name, ...args] of operations) {
    const values = args.map((value) => {
      if (typeof value === 'string' && value.startsWith('@')) {
        return join(base, value.slice(1));
      }
      if (typeof value?.fd === 'number') {
        const index = value.fd % Math.max(1, descriptors.length);
        const fd = descriptors[index] ?? unused;
        // Another part of this process may get the same descriptor as soon as it is free.
        if (name === 'close') {
          descriptors[index] = unused;
        }
        return fd;
      }
      return value?.buffer === undefined ? value : Buffer.from(value.buffer);
    });
    try {
      let result;
      if (form === 'sync') {
        result = fs[`${name}Sync`](...values);
      } else if (form === 'promise' && fs.promises[name] !== undefined && name !== 'open') {
        result = await fs.promises[name](...values);
      } else {
        result = await promisify(fs[name])(...values);
      }
      if (name === 'open') {
        descriptors.push(result);
      }
      const buffer = name === 'read' ? format(values[1]) : '';
      const count = result?.bytesRead ?? result?.bytesWritten ?? result;
      results.push([name, name === 'open' ? 'open' : format(count), buffer]);
    } catch (error) {
      const { code, message, syscall, path, dest, errno } = error;
      // Versions of Node name other calls and paths here.
      if (name === 'rm' || name === 'readFile') {
        results.push([name, code]);
      } else {
        results.push([name, ...[code, inBase(message), syscall, inBase(path), inBase(dest), errno]]);
      }
    }
  }
  for (const fd of descriptors) {
    if (fd !== unused) {
      fs.closeSync(fd);
    }
  }
  return results;
};
