name: raft-chaos
description: Tests a replicated system under faults for as long as a night has time, and reports what broke.
branding: { icon: moon, color: blue }

inputs:
  system:
    description: The module that describes your system, such as ./etcd.ts. Without it, your raft-chaos.config.ts names the system.
  config:
    description: The settings of your project, if they are in another file than raft-chaos.config.ts.
  budget:
    description: How long the night may take, such as 2h. Without it, raft-chaos.config.ts says so, or it takes 30 minutes.
  shard:
    description: Only this part of the runs is made, such as 1/4. A job with `merge` joins the parts.
  merge:
    description: If true, no runs are made. The parts that other jobs of this workflow run have made are joined.
    default: "false"
  issues:
    description: "If true, each failure gets an issue. The job needs `permissions: { issues: write }`."
    default: "true"
  name:
    description: The name of the artifact, and of the memory of past nights. Two nights of one workflow need two names.
    default: night

outputs:
  folder:
    description: The folder of the night, with index.html and night.json.
    value: ${{ steps.night.outputs.folder }}

runs:
  using: composite
  steps:
    - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
      with: { node-version: 24, package-manager-cache: false }

    - name: Install raft-chaos
      shell: bash
      working-directory: ${{ github.action_path }}
      run: npm ci && npm run build && npm link

    # All parts of a night need the same list of known failures.
    - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: |
          nights/history.jsonl
          nights/failures.json
        key: raft-chaos/${{ inputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: raft-chaos/${{ inputs.name }}/

    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      if: ${{ inputs.merge == 'true' }}
      with: { pattern: "${{ inputs.name }}-part-*", path: parts }

    - name: Run the night
      id: night
      shell: bash
      env:
        RAFT_CHAOS_SYSTEM: ${{ inputs.system }}
        RAFT_CHAOS_CONFIG: ${{ inputs.config }}
        RAFT_CHAOS_BUDGET: ${{ inputs.budget }}
        RAFT_CHAOS_SHARD: ${{ inputs.shard }}
        # The parts have the same seed even if midnight is between them, or if one of them is run again.
        RAFT_CHAOS_SEED: ${{ github.run_number }}
        MERGE: ${{ inputs.merge }}
        NAME: ${{ inputs.name }}
      run: |
        # A list of failures that the project has committed comes first. Without one, the list is kept with the history.
        [ -e raft-chaos.failures.json ] || export RAFT_CHAOS_LEDGER=nights/failures.json
        status=0
        if [ "$MERGE" = true ]; then
          shopt -s globstar
          parts=(parts/**/plan.json)
          raft-chaos nightly merge "${parts[@]%/plan.json}" || status=$?
        else
          raft-chaos nightly || status=$?
        fi
        # Above 2, there is no night to tell of.
        [ $status -le 2 ] || exit $status
        folder=$(echo nights/*/)
        echo "folder=${folder%/}" >> "$GITHUB_OUTPUT"
        echo "artifact=$NAME${RAFT_CHAOS_SHARD:+-part-${RAFT_CHAOS_SHARD%/*}}" >> "$GITHUB_OUTPUT"
        # A part has no verdict of its own: the job that joins the parts has it.
        [ -z "$RAFT_CHAOS_SHARD" ] || exit 0
        cat "${folder}summary.md" >> "$GITHUB_STEP_SUMMARY"
        exit $status

    - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      if: ${{ !cancelled() && steps.night.outputs.folder }}
      with:
        name: ${{ steps.night.outputs.artifact }}
        path: ${{ steps.night.outputs.folder }}

    - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      if: ${{ !cancelled() && steps.night.outputs.folder && !inputs.shard }}
      with:
        path: |
          nights/history.jsonl
          nights/failures.json
        key: raft-chaos/${{ inputs.name }}/${{ github.run_id }}-${{ github.run_attempt }}

    - name: Report failures as issues
      if: ${{ !cancelled() && steps.night.outputs.folder && !inputs.shard && inputs.issues == 'true' }}
      shell: bash
      env:
        FOLDER: ${{ steps.night.outputs.folder }}
        GITHUB_TOKEN: ${{ github.token }}
      run: raft-chaos nightly issues "$FOLDER"
