import { exec, execFile, execFileSync, execSync, spawn, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { closed, say, watch } from './say.mjs';

const missing = 'no-such-program';
const args = ['--version'];
const line = `${missing} --version`;

/** All fields of an error or a result. */
function fields(value) {
  const { pid, error, ...others } = value;
  return JSON.stringify([value.message, Object.keys(value), pid > 0, error?.message, others]);
}

export async function spawnsMissingPrograms() {
  const calls = [
    [missing, args],
    [missing, args, { stdio: 'ignore' }],
    [line, { shell: true }],
    [`${line} || true`, { shell: '/no/shell' }],
  ];
  for (const call of calls) {
    const child = watch('child', spawn(...call), 'spawn exit close');
    child.on('error', (error) => say('child', fields(error)));
    for (const name of ['stdout', 'stderr']) {
      let text = '';
      child[name]?.on('data', (part) => (text += part)).on('end', () => say(name, JSON.stringify(text)));
    }
    say('child', typeof child.pid, child.exitCode, child.spawnargs.join());
    await closed(child);
    say('child', child.exitCode, child.kill());
    say('sync', fields(spawnSync(...call)));
  }
}

export async function executesMissingPrograms() {
  for (const options of [undefined, { encoding: 'buffer' }, { encoding: 'utf8' }, { stdio: 'ignore' }]) {
    const done = (error, ...output) => say('callback', fields(error), JSON.stringify(output));
    await closed(exec(line, options, done));
    await closed(execFile(missing, args, options, done));
    const calls = [
      () => promisify(exec)(line, options),
      () => promisify(execFile)(missing, args, options),
      async () => execSync(line, options),
      async () => execFileSync(missing, args, options),
    ];
    for (const call of calls) {
      await call().catch((error) => say('thrown', fields(error)));
    }
  }
}
