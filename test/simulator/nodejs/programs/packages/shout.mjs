// A transport for pipelines that needs the logger's configuration.
import { pipeline, Transform } from 'node:stream';
import build from 'pino-abstract-transport';

function shout(source) {
  const transform = (line, _, done) => done(null, `${line[source.messageKey].toUpperCase()}\n`);
  return pipeline(source, new Transform({ objectMode: true, transform }), () => {});
}

export default () => build(shout, { enablePipelining: true, expectPinoConfig: true });
