#!/usr/bin/env bash
# Writes the job summary of action.yml, and fails unless the nightly run was valid. It relies only
# on files, because the nightly run may have been killed at any moment.
set -euo pipefail

# The workspace may still have the folders of earlier nightly runs.
folder=
for summary in "nightly-runs/$NAME"/*/summary.md; do
  if [ -n "$ACTION_TEMP" ] && [ "$summary" -nt "$ACTION_TEMP/started" ]; then
    folder=$(dirname "$summary")
  fi
done
if [ -z "$folder" ]; then
  echo "## ⚠️ unknown: The nightly run ended before its first test. The job's log says why." >>"$GITHUB_STEP_SUMMARY"
  if [ -n "$LEDGER_KEY" ]; then
    echo "If it refuses the ledger, \`gh cache delete '$LEDGER_KEY'\` goes back to an earlier one." >>"$GITHUB_STEP_SUMMARY"
  fi
  exit 1
fi
echo "folder=$folder" >>"$GITHUB_OUTPUT"

if [ "$DOWNLOAD" = failure ]; then
  echo "## ⚠️ The download of the shards failed, so these results may be incomplete. Run this job again." >>"$GITHUB_STEP_SUMMARY"
  OUTCOME=failure
fi

if ! grep -q '^  "isFinished": true' "$folder/manifest.json"; then
  echo "cut-short=true" >>"$GITHUB_OUTPUT"
  echo "::error::The nightly run was cut short. Its report has the results so far."
  OUTCOME=failure
elif [ -n "$SHARD" ]; then
  # The job that merges the shards reports their verdict.
  exit 0
fi
cat "$folder/summary.md" >>"$GITHUB_STEP_SUMMARY"
[ "$OUTCOME" = success ]
