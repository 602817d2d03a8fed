import { journal } from './journal.js';

const orders = [];
const append = journal('orders', (key) => orders.push(key));
export async function order(key) {
  append([key]);
  orders.push(key);
}
export const listOrders = (prefix) => orders.filter((key) => key.startsWith(prefix));
