name: hogwash
description: Tests your system under faults, and comments on the pull request
inputs:
  command:
    description: "`test` tries all that fits the system, and `change` rehearses the pull request. Or `survive`, `fuzz`, `review`, or `install`, which only puts hogwash on the `PATH` of later steps"
    default: survive
  arguments:
    description: Its arguments, quoted as in a shell, such as `compose.yaml --time-limit 10min`
    default: ""
  from:
    description: With `change`, the commit, branch or tag that is deployed. By default the first parent of the pull request's merge, or the commit before a push, or the default branch for a branch's first push
    default: ""
  baseline:
    description: A file that `--adopt` wrote, against which only what got worse fails. By default `hogwash-known.jsonl`, if it exists
    default: ""
  comment:
    description: Whether to comment on the pull request, which needs the permission `pull-requests` to write
    default: "true"
  code-scanning:
    description: Whether to upload the findings as SARIF, which needs the permission `security-events` to write
    default: "false"
  category:
    description: Names the upload to code scanning. If a job has several searches, give each its own
    default: ""
  token:
    description: Downloads the release, and writes the comment
    default: ${{ github.token }}
outputs:
  program:
    description: The path of the installed program
    value: ${{ steps.download.outputs.folder }}/bin/hogwash
  results:
    description: A folder with the comment, a JUnit file, `findings.sarif`, the stored runs and, of `change` and `survive`, `answers.jsonl`
    value: ${{ steps.run.outputs.results }}
runs:
  using: composite
  steps:
    - name: Download a release of hogwash
      id: download
      shell: bash
      run: '"$GITHUB_ACTION_PATH/steps" download'
      env:
        GH_TOKEN: ${{ inputs.token }}
        REPOSITORY: ${{ github.action_repository || github.repository }}
        REFERENCE: ${{ github.action_ref || github.ref_name }}
    - name: Restore an earlier build
      id: cache
      if: ${{ steps.download.outputs.key }}
      uses: actions/cache/restore@v6
      with:
        path: ${{ steps.download.outputs.folder }}
        key: ${{ steps.download.outputs.key }}
    - name: Build hogwash
      id: build
      if: ${{ steps.download.outputs.key && steps.cache.outputs.cache-hit != 'true' }}
      shell: bash
      run: '"$GITHUB_ACTION_PATH/steps" build'
      env:
        FOLDER: ${{ steps.download.outputs.folder }}
    # `actions/cache` would save only after a job that succeeds, and a finding fails the job.
    - name: Save the build
      if: ${{ steps.build.outcome == 'success' }}
      uses: actions/cache/save@v6
      with:
        path: ${{ steps.download.outputs.folder }}
        key: ${{ steps.download.outputs.key }}
    # Without the token, since it runs the system under test.
    - name: Run hogwash
      id: run
      if: ${{ inputs.command != 'install' }}
      shell: bash
      run: '"$GITHUB_ACTION_PATH/steps" run'
      env:
        COMMAND: ${{ inputs.command }}
        ARGUMENTS: ${{ inputs.arguments }}
        FROM: ${{ inputs.from }}
        BASE: ${{ github.event.pull_request.base.sha || github.event.merge_group.base_sha || github.event.before }}
        PULL_REQUEST_HEAD: ${{ github.event.pull_request.head.sha }}
        DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        BASELINE: ${{ inputs.baseline }}
        CODE_SCANNING: ${{ inputs.code-scanning }}
    - name: Upload to code scanning
      if: ${{ !cancelled() && steps.run.outputs.sarif }}
      uses: github/codeql-action/upload-sarif@v4
      with:
        sarif_file: ${{ steps.run.outputs.sarif }}
        category: ${{ inputs.category }}
        token: ${{ inputs.token }}
    - name: Comment
      if: ${{ !cancelled() && steps.run.outputs.results && inputs.comment == 'true' && github.event.pull_request }}
      shell: bash
      run: '"$GITHUB_ACTION_PATH/steps" comment'
      env:
        GH_TOKEN: ${{ inputs.token }}
        PULL_REQUEST: ${{ github.event.pull_request.number }}
        COMMAND: ${{ inputs.command }}
        RESULTS: ${{ steps.run.outputs.results }}
        MATRIX: ${{ toJSON(matrix) }}
