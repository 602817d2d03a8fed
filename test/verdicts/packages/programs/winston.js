import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import winston from 'winston';

const filename = join(tmpdir(), 'service.log');
const { Console, File } = winston.transports;
const log = winston.createLogger({ transports: [new Console(), new File({ filename })] });
log.info('hello');
log.end();
log.on('finish', () => setTimeout(() => console.log(readFileSync(filename, 'utf8')), 200));
