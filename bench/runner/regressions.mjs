/**
 * A ratio is worse by half if, relative to the peer, we need at least this many times as long as in
 * the baseline.
 */
const tolerance = 1.5;

/**
 * Compares a nightly run with the baseline. Both are lists of sections, as in bench/results.json.
 * `lastNight` is the `state` of the nightly run before, or null; it counts only if it had the same
 * baseline. Nothing here changes the baseline, so a regression fails every night until it is fixed
 * or somebody commits new results.
 */
export function compareWithBaseline({ baseline, baselineCommit, tonight, lastNight }) {
  // A broken measurement gives NaN or Infinity, which would pass the comparison.
  const ratios = new Map(named(tonight).map(({ name, ratio }) => [name, Number.isFinite(ratio) ? ratio : 0]));
  const before = lastNight?.baselineCommit === baselineCommit ? lastNight.worse : [];
  const worse = named(baseline)
    .filter(({ expected }) => expected !== undefined)
    // A ratio that has disappeared is worse too.
    .map(({ name, expected }) => ({ name, expected, ratio: ratios.get(name) ?? 0, isRepeated: before.includes(name) }))
    .filter(({ expected, ratio }) => ratio * tolerance <= expected);
  return { worse, state: { baselineCommit, worse: worse.map(({ name }) => name) } };
}

function named(sections) {
  return sections.flatMap(({ title, figures }) =>
    figures.map((figure) => ({ ...figure, name: `${title}, ${figure.name}` })),
  );
}
