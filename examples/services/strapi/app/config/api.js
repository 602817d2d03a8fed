module.exports = { rest: { defaultLimit: 100_000, maxLimit: 100_000 } };
