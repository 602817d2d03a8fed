import { DefaultJobQueuePlugin } from '@vendure/core';

export const config = {
  apiOptions: { port: Number(process.env.PORT ?? 3000), adminListQueryLimit: 100_000 },
  authOptions: { tokenMethod: 'bearer', superadminCredentials: { identifier: 'admin', password: 'only for tests' } },
  dbConnectionOptions: { type: 'postgres', url: process.env.DATABASE_URL },
  paymentOptions: { paymentMethodHandlers: [] },
  plugins: [DefaultJobQueuePlugin],
};
