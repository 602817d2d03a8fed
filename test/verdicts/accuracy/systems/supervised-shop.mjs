import { defineSystem } from 'raft-chaos';
import { shop } from './shop.mjs';

export default defineSystem({ ...shop, restart: 'on-failure' });
