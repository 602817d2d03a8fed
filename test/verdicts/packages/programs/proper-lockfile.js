import { tmpdir } from 'node:os';
import lockfile from 'proper-lockfile';

const options = { lockfilePath: `${tmpdir()}/lock` };
const release = await lockfile.lock(tmpdir(), options);
console.log(await lockfile.lock(tmpdir(), options).catch(({ code }) => code));
setTimeout(release, 200);
const releaseAgain = await lockfile.lock(tmpdir(), { ...options, retries: { retries: 20, minTimeout: 50 } });
console.log(await lockfile.check(tmpdir(), options));
await releaseAgain();
console.log(await lockfile.check(tmpdir(), options));
