// Lines that begin with `>` must be the same on Node.js. The others have salts, and must be the same in each simulation.
import rustArgon2 from '@node-rs/argon2';
import rustBcrypt from '@node-rs/bcrypt';
import argon2 from 'argon2';
import bcrypt from 'bcrypt';

const checkBcrypt = (hash, password) => bcrypt.compare(password, hash);
const hashers = [
  [() => argon2.hash('secret', { memoryCost: 1024 }), rustArgon2.verify],
  [() => rustArgon2.hash('secret'), argon2.verify],
  [() => rustArgon2.hashSync('secret', { timeCost: 1 }), rustArgon2.verifySync],
  [() => bcrypt.hash('secret', 4), (hash, password) => rustBcrypt.compare(password, hash)],
  [() => bcrypt.hashSync('secret', 4), (hash, password) => bcrypt.compareSync(password, hash)],
  [() => rustBcrypt.hash('secret', { cost: 4 }), checkBcrypt],
  [() => rustBcrypt.hashSync('secret', { cost: 4 }), checkBcrypt],
  [async () => bcrypt.hash('secret', await rustBcrypt.genSalt({ cost: 4 })), checkBcrypt],
  [() => bcrypt.hash('secret', rustBcrypt.genSaltSync({ cost: 4 })), checkBcrypt],
];
for (const [hash, verify] of hashers) {
  const [first, second] = await Promise.all([hash(), hash()]);
  console.log(first, second);
  console.log('>', first.length, first === second, await verify(first, 'secret'), await verify(first, 'wrong'));
}
const salt = Buffer.alloc(16);
console.log((await rustArgon2.hashRaw('secret')).toString('hex'));
console.log('>', await argon2.hash('a', { salt }), await rustArgon2.hash('a', { salt }), rustArgon2.Algorithm.Argon2id);
console.log('>', await rustBcrypt.hash('a', { cost: 4, salt }));
for (const fail of [
  () => argon2.hash('a', { salt: Buffer.alloc(1) }),
  () => bcrypt.hash('a', 'no salt'),
  () => rustArgon2.verify('no hash', 'a'),
  async () => rustBcrypt.hash(5),
]) {
  await fail().catch((error) => console.log('>', error.message));
}
