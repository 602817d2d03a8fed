// A request that is in flight during a logout saves its session afterwards, which logs the user in
// again. The control writes a loaded session with SET XX.
import express from 'express';
import session from 'express-session';
import { RedisStore } from 'connect-redis';
import { createClient } from 'redis-client-6';
const client = await createClient({ url: 'redis://cache' }).on('error', (e) => console.warn(e.message)).connect();
const store = new RedisStore({ client });
if (process.env.LIB === 'control') store.set = (id, s, done) => client.set(`sess:${id}`, JSON.stringify(s), s.visits ? { XX: true } : {}).then(() => done(), done);
const app = express().use(session({ store, secret: 'test', resave: false, saveUninitialized: false }));
app.post('/login', (req, res, next) => { req.session.user = 'u'; req.session.save((e) => (e ? next(e) : res.json(true))); });
app.post('/visit', (req, res) => { if (req.session.user) req.session.visits = (req.session.visits ?? 0) + 1; res.json(Boolean(req.session.user)); });
app.post('/logout', (req, res, next) => req.session.destroy((e) => (e ? next(e) : res.json(true))));
app.use((e, _req, res, _next) => res.status(503).json(e.message));
app.listen(process.env.PORT);
