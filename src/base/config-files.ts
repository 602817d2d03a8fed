/**
 * The names of the default configuration file. The first that exists in the current folder applies.
 */
export const configFiles = ['ts', 'mts', 'js', 'mjs', 'json'].map((extension) => `raft-chaos.config.${extension}`);
