import { setTimeout } from 'node:timers/promises';
import jwt from 'jsonwebtoken';

const token = jwt.sign({ user: 'you' }, 'secret', { expiresIn: '1s' });
console.log(jwt.verify(token, 'secret').user);
await setTimeout(2100);
try {
  jwt.verify(token, 'secret');
} catch ({ message }) {
  console.log(message);
}
