module.exports = ({ env }) => ({
  host: '0.0.0.0',
  port: env.int('PORT'),
  logger: { updates: { enabled: false } },
  app: { keys: [env('SECRET')] },
});
