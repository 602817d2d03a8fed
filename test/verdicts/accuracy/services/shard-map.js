export const shards = ['s1', 's2', 's3'];

export function shardOf(key) {
  return shards[[...key].reduce((sum, char) => sum + char.charCodeAt(0), 0) % shards.length];
}
