// What the modules of this folder share: the option that chooses a package's version, and the
// clients.

export const environment = (_node, { options }) => ({ LIB: options.lib });

export const common = (name) => ({
  name,
  program: `./services/${name}.js`,
  port: 3000,
  nodes: 3,
  options: { lib: { summary: 'which version of the package, or which workaround', default: 'old' } },
  environment,
});

export const set = (node) => ({
  add: (set, element) => node.post('/add', { set, element }),
  read: (set) => node.post('/read', { set }),
});

export const requests = (node) => ({
  request: (key) => node.post('/request', { key }),
  effects: (prefix) => node.post('/effects', { prefix }),
});
