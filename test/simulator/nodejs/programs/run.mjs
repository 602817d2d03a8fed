// Runs programs of a file one after the other: `node run.mjs FILE NAME...`. Their output is compared between Node and the simulation.
const [file, ...names] = process.argv.slice(2);
const programs = await import(`./${file}`);
for (const name of names) {
  console.log(`# ${name}`);
  await programs[name]();
}
