import { hasSubscribers } from 'node:diagnostics_channel';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runSimulated, withProgramFiles } from '../../support/sim-programs.ts';

/** Runs a program on `a` and `b`, and restarts `a` after a second. Returns the sorted output. */
function runOnTwo(source: string, files = {}): Promise<string[]> {
  const main = `const me = process.env.HOSTNAME + process.pid; setTimeout(() => process.exit(), 2000); ${source}`;
  return withProgramFiles({ 'main.cjs': main, ...files }, async (folder) => {
    const file = join(folder, 'main.cjs');
    const lines = await runSimulated({ a: file, b: file }, { endsMs: { a: [1000, 'crash'] } });
    return lines
      .filter((line) => !line.includes('process.exit was called'))
      .map((line) => line.replace(/^.*?: /, ''))
      .sort();
  });
}

const boots = ['a101', 'a102', 'b101'];

it.each([
  ['BigInt.prototype', `Object.defineProperty(BigInt.prototype, 'mark', { value: me })`],
  ['Array.prototype', 'Object.defineProperties(Array.prototype, { mark: { get: () => me } })'],
  ['DataView.prototype', `Object.defineProperty(DataView.prototype, 'mark', { value: me })`],
  ['Date', `Reflect.defineProperty(Date, 'mark', { value: me })`],
  ['Error.prototype', 'Object.assign(Error.prototype, { mark: me })'],
  ['String.prototype', 'String.prototype.mark ??= me'],
  ['JSON', `JSON['mark'] = me`],
  [`require('events').prototype`, `require('patch')(require('events').prototype, me)`],
  ['globalThis', 'globalThis.mark = me'],
])('keeps a change to %s in one process and one boot', async (owner, change) => {
  const source = `setTimeout(() => {
    const had = 'mark' in ${owner};
    ${change};
    setTimeout(() => console.log(${owner}.mark, had), 10);
  }, 10);`;
  const files = { 'node_modules/patch/index.js': 'module.exports = (owner, value) => { owner.mark = value; };' };
  expect(await runOnTwo(source, files)).toEqual(boots.map((boot) => `${boot} false`));
  expect([1n, [], Date, new Error(), '', JSON].filter((value) => 'mark' in Object(value))).toEqual([]);
});

it('lets a process shadow, reassign and delete what it has added, in later turns', async () => {
  const source = `const proto = Map.prototype, shadowing = new Map(), seen = [];
    proto.mark = 'first';
    setTimeout(() => { shadowing.mark = 'own'; proto.mark = me; }, 10);
    setTimeout(() => { seen.push(new Map().mark, shadowing.mark); delete proto.mark; }, 20);
    setTimeout(() => console.log(...seen, 'mark' in proto), 30);`;
  expect(await runOnTwo(source)).toEqual(boots.map((boot) => `${boot} own false`));
});

it('undoes replacements and deletions, and freezes no built-in object', async () => {
  const source = `const { toJSON } = Date.prototype, hadBlink = 'blink' in String.prototype;
    Date.prototype.toJSON = function () { return me + ' ' + toJSON.call(this).slice(0, 4); };
    delete String.prototype.blink;
    Object.freeze(Date.prototype);
    setTimeout(() => console.log(new Date(0).toJSON(), hadBlink, typeof ''.blink, Object.isFrozen(Date.prototype)), 10);`;
  expect(await runOnTwo(source)).toEqual(boots.map((boot) => `${boot} 1970 true undefined true`));
  expect(new Date(0).toJSON()).toMatch(/^1970/);
  expect(Object.isFrozen(Date.prototype)).toBe(false);
});

it("keeps diagnostics channels in one process and one boot, also Node's own", async () => {
  const source = `const dc = require('diagnostics_channel'), http = require('http');
    const seen = [me, dc.hasSubscribers('own')];
    dc.subscribe('own', (message, name) => seen.push(name, message));
    dc.subscribe('tracing:work:start', ({ by }) => seen.push(by));
    dc.channel('http.server.request.start').subscribe(({ request }) => seen.push(request.url));
    http.createServer((_, response) => response.end()).listen(80);
    setTimeout(() => {
      dc.channel('own').publish(me);
      dc.tracingChannel('work').traceSync(() => http.get('http://localhost/' + me).end(), { by: me });
    }, 10);
    setTimeout(() => console.log(seen.join(' ')), 100);`;
  expect(await runOnTwo(source)).toEqual(boots.map((boot) => `${boot} false own ${boot} ${boot} /${boot}`));
  expect(hasSubscribers('http.server.request.start')).toBe(false);
});

it('looks up addresses only among simulated hosts', async () => {
  const source = `const dns = require('dns');
    if (me === 'b101') {
      dns.lookupService('10.0.0.1', 3000, (_, host, service) => console.log(host, service));
      dns.promises.lookupService('192.0.2.1', 80).catch(({ message }) => console.log(message));
    }`;
  expect(await runOnTwo(source)).toEqual(['a 3000', 'getnameinfo ENOTFOUND 192.0.2.1']);
});
