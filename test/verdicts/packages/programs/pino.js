import pino from 'pino';

const log = pino({ timestamp: false, base: null });
log.child({ part: 'shop' }).info({ price: 3 }, 'sold');
log.error(new Error('no money').message);
