import { defineSystem } from 'raft-chaos';
import counts from './counts.mjs';

export default defineSystem({ ...counts, survives: ['network:fault=drop-commits:nodes=db'] });
