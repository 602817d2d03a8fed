import fs from 'node:fs';
/** An append-only file of JSON lines. */
export function journal(name, replay) {
  fs.mkdirSync('/data', { recursive: true });
  const path = `/data/${name}.log`;
  const fd = fs.openSync(path, 'a');
  fs.fsyncSync(fd);
  for (const dir of ['/data', '/']) {
    fs.fsyncSync(fs.openSync(dir, 'r'));
  }
  for (const line of fs.readFileSync(path, 'utf8').split('\n').filter(Boolean)) {
    let record;
    try {
      record = JSON.parse(line);
    } catch {
      continue;
    }
    if (Array.isArray(record)) {
      replay(...record);
    }
  }
  return (record, sync = true) => {
    fs.writeSync(fd, `\n${JSON.stringify(record)}\n`);
    if (sync) {
      fs.fsyncSync(fd);
    }
  };
}
