// Sums up the runs of rows. Each row comes with the runs of its parts, as `measuredOf` returns them.
import { isFind } from '../case.mjs';
import { defaultSeeds, findingDefault } from './cases.mjs';

/** Returns the lines of a table with one row each. */
export function tableOf(rows) {
  const lines = [['row', 'found', 'valid controls', 'default runs', 'valid default controls'], ...rows.map(cellsOf)];
  const widthOf = (column) => Math.max(...lines.map((cells) => cells[column].length));
  return lines.map((cells) =>
    cells
      .map((cell, column) => cell.padEnd(widthOf(column)))
      .join('  ')
      .trimEnd(),
  );
}

function cellsOf(row) {
  const share = (runs, counts) => (runs.length === 0 ? 'not run' : `${runs.filter(counts).length} of ${runs.length}`);
  const isValid = ({ valid }) => valid === true;
  return [
    row.name,
    share(row.bug, (run) => isFind(row, run)),
    share(row.control, isValid),
    defaultCell(row),
    share(row.defaultControl, isValid),
  ];
}

function defaultCell(row) {
  if (findingDefault(row, row) !== undefined) {
    return 'found';
  }
  if (row.default.length === 0) {
    return 'not run';
  }
  return row.default.length === defaultSeeds(row).length ? 'missed' : `missed by ${row.default.length} so far`;
}
