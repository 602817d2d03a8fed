name: raft-chaos
description: Runs fault injection tests against a replicated system until the time budget ends, and reports the failures.
branding: { icon: moon, color: blue }

inputs:
  system:
    description: The module that defines your system, such as ./system.ts, or a shipped system, such as etcd. Defaults to the system in raft-chaos.config.ts.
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
    description: The name of the artifact, and the cache key for earlier results. Each job with a nightly run, and each system, needs its own. Slashes become hyphens. A job's second use of a name gets the suffix -2.
    default: nightly

outputs:
  folder:
    description: The folder of the nightly run, with index.html and summary.json.
    value: ${{ steps.report.outputs.folder }}

runs:
  using: composite
  steps:
    - name: Prepare
      id: prepare
      shell: bash
      env:
        NAME: ${{ inputs.name }}
        SHARD: ${{ inputs.shard }}
        MERGE: ${{ inputs.merge }}
        ISSUES: ${{ inputs.issues }}
      run: bash "$GITHUB_ACTION_PATH/scripts/action/prepare.sh"

    - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      id: cached
      if: ${{ steps.prepare.outputs.build-key }}
      with:
        path: |
          ${{ steps.prepare.outputs.home }}/dist
          ${{ steps.prepare.outputs.home }}/node_modules
        key: ${{ steps.prepare.outputs.build-key }}-redis
        restore-keys: ${{ steps.prepare.outputs.build-key }}

    - name: Build raft-chaos
      id: build
      if: ${{ steps.prepare.outputs.build-key }}
      shell: bash
      env:
        NODE: ${{ steps.prepare.outputs.node }}
        KEY: ${{ steps.prepare.outputs.build-key }}
      run: bash "$GITHUB_ACTION_PATH/scripts/action/build.sh"

    - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      if: ${{ steps.build.outputs.key != steps.cached.outputs.cache-matched-key }}
      with:
        path: |
          ${{ steps.prepare.outputs.home }}/dist
          ${{ steps.prepare.outputs.home }}/node_modules
        key: ${{ steps.build.outputs.key }}

    # All shards of a nightly run need the same ledger.
    - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      id: ledger
      with:
        path: nightly-runs/${{ steps.prepare.outputs.name }}/ledger.json
        key: raft-chaos/${{ steps.prepare.outputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: raft-chaos/${{ steps.prepare.outputs.name }}/

    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      id: download
      if: ${{ inputs.merge == 'true' }}
      # The failures of the shards that did arrive must reach the ledger. The report fails the job.
      continue-on-error: true
      with:
        pattern: ${{ steps.prepare.outputs.name }}-shard-*
        path: ${{ steps.prepare.outputs.temp }}/shards

    - name: Run nightly tests
      id: nightly
      # The next step decides whether the job fails.
      continue-on-error: true
      shell: bash
      env:
        RAFT_CHAOS_SYSTEM: ${{ inputs.system }}
        RAFT_CHAOS_CONFIG: ${{ inputs.config }}
        RAFT_CHAOS_BUDGET: ${{ inputs.budget }}
        RAFT_CHAOS_SHARD: ${{ inputs.shard }}
        # All shards get the same seed, even if they start on different days or one is rerun.
        RAFT_CHAOS_SEED: ${{ github.run_number }}
        RAFT_CHAOS_NIGHTLY_DIR: nightly-runs/${{ steps.prepare.outputs.name }}
        MERGE: ${{ inputs.merge }}
        NODE: ${{ steps.prepare.outputs.node }}
        ACTION_TEMP: ${{ steps.prepare.outputs.temp }}
      run: |
        if [ "$MERGE" = true ]; then
          # Each artifact has a folder, unless it is the only one. A deeper manifest.json is a node's file.
          shopt -s nullglob
          manifests=("$ACTION_TEMP"/shards/*/manifest.json)
          [ ${#manifests[@]} -gt 0 ] || manifests=("$ACTION_TEMP/shards/manifest.json")
          set -- merge "${manifests[@]%/manifest.json}"
        fi
        # A cancellation signals only the step's own process, so the command must replace the shell.
        exec "$NODE" "$GITHUB_ACTION_PATH/dist/cli/main.js" nightly "$@"

    # The remaining steps also follow a cancellation, a crash or a kill.
    - name: Report the verdict
      id: report
      if: ${{ always() }}
      shell: bash
      env:
        NAME: ${{ steps.prepare.outputs.name }}
        SHARD: ${{ inputs.shard }}
        OUTCOME: ${{ steps.nightly.outcome }}
        DOWNLOAD: ${{ steps.download.outcome }}
        LEDGER_KEY: ${{ steps.ledger.outputs.cache-matched-key }}
        ACTION_TEMP: ${{ steps.prepare.outputs.temp }}
      run: bash "$GITHUB_ACTION_PATH/scripts/action/report.sh"

    # This comes first, because a cancelled job has only minutes left, and the next steps can be slow.
    - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      if: ${{ always() && steps.report.outputs.folder && !inputs.shard }}
      with:
        path: nightly-runs/${{ steps.prepare.outputs.name }}/ledger.json
        key: raft-chaos/${{ steps.prepare.outputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}

    - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      id: upload
      continue-on-error: true
      if: ${{ always() && steps.report.outputs.folder && steps.prepare.outputs.has-artifacts }}
      with:
        name: ${{ steps.prepare.outputs.artifact }}
        path: ${{ steps.report.outputs.folder }}

    # Another job, such as one of the same matrix, may have taken the name.
    - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      if: ${{ always() && steps.upload.outcome == 'failure' }}
      with:
        name: ${{ steps.prepare.outputs.spare-artifact }}
        path: ${{ steps.report.outputs.folder }}

    - name: Report failures as issues
      if: ${{ always() && steps.report.outputs.folder && !inputs.shard && inputs.issues == 'true' }}
      shell: bash
      env:
        NODE: ${{ steps.prepare.outputs.node }}
        FOLDER: ${{ steps.report.outputs.folder }}
        GITHUB_TOKEN: ${{ github.token }}
      run: |
        "$NODE" "$GITHUB_ACTION_PATH/dist/cli/main.js" --config none nightly issues "$FOLDER"

    # A lost ledger has now got its open failures back from the issues.
    - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      if: ${{ always() && steps.report.outputs.folder && !inputs.shard && inputs.issues == 'true' }}
      with:
        path: nightly-runs/${{ steps.prepare.outputs.name }}/ledger.json
        key: raft-chaos/${{ steps.prepare.outputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}-issues

    # The watchdogs, which otherwise do this, may have been killed too.
    - name: Remove leftover containers
      if: ${{ always() && steps.report.outputs.cut-short }}
      # The runner may have no Docker engine.
      continue-on-error: true
      shell: bash
      env:
        NODE: ${{ steps.prepare.outputs.node }}
      run: |
        "$NODE" "$GITHUB_ACTION_PATH/dist/cli/main.js" --config none doctor clean
