name: raft-chaos
description: Runs fault injection tests against a replicated system until the time budget ends, and reports the failures.
branding: { icon: moon, color: blue }

inputs:
  system:
    description: The module that defines your system, such as ./etcd.ts. Defaults to the system in raft-chaos.config.ts.
  config:
    description: The configuration file. Defaults to raft-chaos.config.ts.
  budget:
    description: The time budget, such as 2h. Defaults to the value in raft-chaos.config.ts, or 30 minutes.
  shard:
    description: Executes only this shard of the runs, such as 1/4. A job with `merge` combines the shards.
  merge:
    description: If true, merges the shards from other jobs of this workflow run instead of running tests.
    default: "false"
  issues:
    description: "If true, each failure gets an issue. The job needs `permissions: { issues: write }`."
    default: "true"
  name:
    description: The name of the artifact, and the cache key for earlier results. Each nightly run in a workflow needs its own.
    default: nightly

outputs:
  folder:
    description: The folder of the nightly run, with index.html and nightly.json.
    value: ${{ steps.nightly.outputs.folder }}

runs:
  using: composite
  steps:
    - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
      with: { node-version: 24, package-manager-cache: false }

    - name: Install raft-chaos
      shell: bash
      working-directory: ${{ github.action_path }}
      run: npm ci && npm run build && npm link

    # All shards of a nightly run need the same list of known failures.
    - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: |
          nightly-runs/history.jsonl
          nightly-runs/failures.json
        key: raft-chaos/${{ inputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: raft-chaos/${{ inputs.name }}/

    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      if: ${{ inputs.merge == 'true' }}
      with: { pattern: "${{ inputs.name }}-shard-*", path: shards }

    - name: Run nightly tests
      id: nightly
      shell: bash
      env:
        RAFT_CHAOS_SYSTEM: ${{ inputs.system }}
        RAFT_CHAOS_CONFIG: ${{ inputs.config }}
        RAFT_CHAOS_BUDGET: ${{ inputs.budget }}
        RAFT_CHAOS_SHARD: ${{ inputs.shard }}
        # All shards get the same seed, even if they start on different days or one is rerun.
        RAFT_CHAOS_SEED: ${{ github.run_number }}
        MERGE: ${{ inputs.merge }}
        NAME: ${{ inputs.name }}
      run: |
        # Prefer a committed known-failures file. Otherwise, cache one with the history.
        [ -e raft-chaos.failures.json ] || export RAFT_CHAOS_KNOWN_FAILURES=nightly-runs/failures.json
        status=0
        if [ "$MERGE" = true ]; then
          shopt -s globstar
          shards=(shards/**/manifest.json)
          raft-chaos nightly merge "${shards[@]%/manifest.json}" || status=$?
        else
          raft-chaos nightly || status=$?
        fi
        # A status above 2 means that there is no report.
        [ $status -le 2 ] || exit $status
        folder=$(echo nightly-runs/*/)
        echo "folder=${folder%/}" >> "$GITHUB_OUTPUT"
        echo "artifact=$NAME${RAFT_CHAOS_SHARD:+-shard-${RAFT_CHAOS_SHARD%/*}}" >> "$GITHUB_OUTPUT"
        # A shard has no verdict: the merge job reports it.
        [ -z "$RAFT_CHAOS_SHARD" ] || exit 0
        cat "${folder}summary.md" >> "$GITHUB_STEP_SUMMARY"
        exit $status

    - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      if: ${{ !cancelled() && steps.nightly.outputs.folder }}
      with:
        name: ${{ steps.nightly.outputs.artifact }}
        path: ${{ steps.nightly.outputs.folder }}

    - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      if: ${{ !cancelled() && steps.nightly.outputs.folder && !inputs.shard }}
      with:
        path: |
          nightly-runs/history.jsonl
          nightly-runs/failures.json
        key: raft-chaos/${{ inputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}

    - name: Report failures as issues
      if: ${{ !cancelled() && steps.nightly.outputs.folder && !inputs.shard && inputs.issues == 'true' }}
      shell: bash
      env:
        FOLDER: ${{ steps.nightly.outputs.folder }}
        GITHUB_TOKEN: ${{ github.token }}
      run: raft-chaos nightly issues "$FOLDER"
