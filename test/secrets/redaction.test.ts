import { afterAll, expect, it } from 'vitest';
import { noteSettings, redact, redactData, withSecrets } from '../../src/base/secrets/secrets.ts';
import { noteCommand, noteContainer, noteFile } from '../../src/base/secrets/settings.ts';
import { operationRedactor } from '../../src/controller/redaction.ts';
import { resolveSpec } from '../../src/controller/spec/resolve.ts';
import { raft } from '../../src/node/raft.ts';

function withVariables<Result>(variables: Record<string, string>, use: () => Result): Promise<Result> {
  return withSecrets({ declared: ['CARD'], common: ['my-service'] }, async () => {
    noteSettings(variables);
    return use();
  });
}

afterAll(() => withVariables({}, () => {}));

it.each([
  'redis://:%@cache/0 and amqp://ann:%@queue',
  'host=db password=% user=ann',
  '{"dbPassword": "%","user":"ann"}',
  String.raw`"{\"apiKey\":\"%\"}"`,
  "{ secret: '%' }",
  "CREATE USER ann IDENTIFIED BY '%';",
  'Authorization: Bearer %',
  'x-api-key: %',
  'redis-server --requirepass % --port 1',
])('redacts an unknown credential in %s, once', (template) => {
  const expected = template.replaceAll('%', '[redacted]');
  expect(redact(template.replaceAll('%', 'hunter2hunter2'))).toBe(expected);
  expect(redact(expected)).toBe(expected);
});

it.each([
  'password authentication failed for user "postgres"',
  'Basic authentication is off',
  '{"session":123456789,"token":"fencing-17"}',
  'at file:///app/node_modules/@nestjs/core/index.js:1:2',
  'http://host:80/@ann',
  'my-service waits 86400000 ms for /run/secrets/db',
])('keeps %s', async (text) => {
  const variables = {
    PGPASSWORD: 'postgres',
    SECRET: 'my-service',
    SESSION_AGE: '86400000',
    TOKEN_FILE: '/run/secrets/db',
  };
  expect(await withVariables(variables, () => redact(text))).toBe(text);
});

it.each([
  ['cut off', 'with S3cr3… (9 more characters)', 'with [redacted]… (9 more characters)'],
  ['cut off silently', 'with S3cr3t-of', 'with [redacted]'],
  ['part of another', 'S3cr3t-of-mine-too', '[redacted]'],
  ['on several lines', '1 First+Line\n2 Second+Line', '1 [redacted]\n2 [redacted]'],
])('redacts a value that is %s', async (_, text, expected) => {
  const variables = { TOKEN: 'S3cr3t-of-mine', SECRET: 'S3cr3t-of-mine-too', PRIVATE_KEY: 'First+Line\nSecond+Line' };
  expect(await withVariables(variables, () => redact(text))).toBe(expected);
});

it.each([
  ['cookie', 'a=b; sid=S3cr3t-of-mine', 'S3cr3t-of-mine'],
  ['Authorization', 'Token S3cr3t-of-mine', 'S3cr3t-of-mine'],
  ['Authorization', `Basic ${btoa('ann:S3cr3t-of-mine')}`, 'S3cr3t-of-mine'],
  ['signingKey', 'S3cr3t-of-mine', 'S3cr3t-of-mine'],
  ['CARD', '1234567812345678', '1234567812345678'],
  ['DB_PASS', 'sunflowers', 'sunflowers'],
  ['PGPASSWORD', 'hunter2', 'hunter2'],
  ['ADMIN_TOKEN', '20481024', '20481024'],
  ['MAPS_KEY', 'a1b2c3d4e5f6', 'a1b2c3d4e5f6'],
  ['ALERT_WEBHOOK', 'https://hooks.example.test/T01/q8Zr41xYp0Lm77aa', 'q8Zr41xYp0Lm77aa'],
])('finds the secret in %s: %s', async (name, value, secret) => {
  expect(await withVariables({ [name]: value }, () => redact(`bad ${secret}!`))).toBe('bad [redacted]!');
});

it.each<[string, () => void, boolean]>([
  ['a flag', () => noteCommand(['server', '--auth-token', 'S3cr3t-of-mine']), true],
  ['a flag in a script', () => noteCommand(['sh', '-c', "exec server --db-pass='S3cr3t-of-mine'"]), true],
  ['a configuration file', () => noteFile('/etc/app.yml', 'port: 80\n  token: "S3cr3t-of-mine"\n'), true],
  ['an .env file', () => noteFile('/app/.env.local', 'export SIGNING_KEY="S3cr3t-of-mine" # new\r\n'), true],
  ['the name of a cluster', () => noteCommand(['etcd', '--initial-cluster-token=S3cr3t-of-mine']), false],
  ['another setting', () => noteFile('/etc/app.properties', 'authProvider=S3cr3t-of-mine'), false],
])('a value in %s is secret: %s', async (_, note, isSecret) => {
  const text = await withVariables({}, () => {
    note();
    return redact('bad S3cr3t-of-mine!');
  });
  expect(text.includes('[redacted]')).toBe(isSecret);
});

it('redacts fields by their name, and keeps the structure of results', async () => {
  const kept = { kind: 'node-crash', 'node-crash': 1, system: 'my-service' };
  const variables = { TOKEN: 'node-crash', SECRET: 'my-service-test' };
  const result = await withVariables(variables, () => redactData({ ...kept, password: 'unseen' }));
  expect(result).toEqual({ ...kept, password: '[redacted]' });
});

it("knows a container's secrets until the next run", async () => {
  await withVariables({}, () =>
    noteContainer({ Env: ['DB_PASSWORD=First=Value'], Cmd: ['--password', 'SecondValue'] }),
  );
  expect(redact('First=Value SecondValue')).toBe('[redacted] [redacted]');
  expect(await withVariables({}, () => redact('SecondValue'))).toBe('SecondValue');
});

it('keeps equal values of a history equal, and different ones different', async () => {
  const spec = resolveSpec({ backend: 'sim', system: { module: './mine.ts', definition: raft } }, 1);
  const redactOperation = operationRedactor(spec)!;
  const store = (value: unknown) => redactOperation({ index: 0, type: 'ok', process: 0, f: 'read', value }).value;
  await withVariables({ TOKEN: 'FirstValue', SECRET: 'SecondValue' }, () => {
    expect(store(['FirstValue', 'SecondValue', 'LaterValue'])).toEqual(['[redacted]#1', '[redacted]#2', 'LaterValue']);
    noteSettings({ TOKEN: 'LaterValue' });
    expect(store({ SecondValue: 'LaterValue' })).toEqual({ '[redacted]#2': 'LaterValue' });
  });
});
