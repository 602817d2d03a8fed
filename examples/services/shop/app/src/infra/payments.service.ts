import { Injectable } from '@nestjs/common';
import Stripe from 'stripe';

@Injectable()
export class PaymentsService {
  private readonly stripe = new Stripe(process.env.STRIPE_KEY!, { timeout: 3000 });

  async charge(orderKey: string, amount: number, idempotencyKey?: string) {
    const intent = await this.stripe.paymentIntents.create(
      { amount, currency: 'eur', confirm: true, metadata: { order: orderKey } },
      idempotencyKey ? { idempotencyKey } : undefined,
    );
    return intent.id;
  }
}
