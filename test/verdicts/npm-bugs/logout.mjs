import { defineWorkload } from 'raft-chaos';
import { defineInvariant } from 'raft-chaos/checker';
export default defineWorkload({
  name: 'logout',
  summary: 'a session that logged out stays logged out',
  start: ({ random }) => {
    const cookies = [];
    let uses = 0;
    const login = () => ({ f: 'login' });
    return {
      next: () => {
        const value = cookies[0];
        if (!value) {
          return login();
        }
        if (++uses % 8 === 0) {
          cookies.shift();
        }
        return { f: random.integer(1, 4) === 1 ? 'logout' : 'visit', value };
      },
      completed: ({ f }, { type, value }) => {
        if (f === 'login' && type === 'ok') {
          cookies.push(String(value));
        }
      },
      probe: login,
      finalReads: () => [],
    };
  },
  operations: {
    login: (c) => c.login(),
    visit: (c, cookie) => c.visit(cookie),
    logout: (c, cookie) => c.logout(cookie),
  },
  checkers: {
    'logged-out': defineInvariant((calls) =>
      calls
        .filter((c) => c.f === 'logout' && c.outcome === 'ok')
        .flatMap((out) => {
          const late = calls.find(
            (c) => c.f === 'visit' && c.input === out.input && c.output === true && c.startMs > out.endMs,
          );
          return late
            ? [
                {
                  kind: 'alive-after-logout',
                  sentence: 'A session was still logged in after its logout.',
                  calls: [out, late],
                },
              ]
            : [];
        }),
    ),
  },
});
