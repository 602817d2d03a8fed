// A task that does what tested code might, and returns the entry point of its process.
export default async function executeTask({ action }) {
  if (action === 'import') await import('../../dist/raft/index.js');
  if (action === 'format') Error.prepareStackTrace = String;
  return process.argv[1];
}
