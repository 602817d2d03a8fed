import { Refused } from 'raft-chaos';

/** The fields of a system whose program reads its style from the variable `STYLE`. */
export const styled = {
  port: 3000,
  options: { style: { summary: 'the variant of the program', default: 'ok-plain' } },
  environment: (_, { options }) => ({ STYLE: options.style }),
};

/**
 * Returns a function that calls a method of services/serve.js on the node. Statuses 402 and 429
 * guarantee that the call had no effect.
 */
export function method(node, name) {
  return (...args) =>
    node.post(`/${name}`, args).catch((error) => {
      throw [402, 429].includes(error.status) ? new Refused(error.message, 'declined') : error;
    });
}

export const bank = (node) => ({ transfer: method(node, 'transfer'), read: method(node, 'balances') });
