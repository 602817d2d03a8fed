import { createHash } from 'node:crypto';
import { createReadStream, mkdirSync, readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { Transformer } from '@napi-rs/image';
import sharp from 'sharp';

const say = (value) => console.log('>', JSON.stringify(value));
const digest = (bytes) => createHash('sha256').update(bytes).digest('hex');
mkdirSync('output');
say(await sharp({ create: { width: 64, height: 48, channels: 3, background: 'red' } }).toFile('output/a.png'));
for (const name of ['b.jpg', 'b.webp', 'b.avif', 'b.gif', 'b.unknown']) {
  say(await sharp('output/a.png').resize(16).negate().toFile(`output/${name}`));
  say(digest(readFileSync(`output/${name}`)));
}
say(await sharp('output/b.jpg').metadata());
say((await sharp('output/a.png').stats()).dominant);
const overlays = [{ input: 'output/b.jpg' }];
say(digest(await sharp('output/a.png').composite(overlays).withMetadata().toBuffer()));
say(digest(await buffer(createReadStream('output/a.png').pipe(sharp().rotate(90)))));
for (const input of ['output/missing.png', Buffer.from('no image')]) {
  await sharp(input)
    .toBuffer()
    .catch(({ message }) => say(message));
}

// This add-on must be allowed by name. It has a class with asynchronous methods.
say(digest(await new Transformer(readFileSync('output/a.png')).resize(8).png()));
