# Jobs to include from .gitlab-ci.yml, or to copy into it. If `scenarios/` has scenario files, four machines fuzz them for ten
# minutes on every merge request. The jobs are in GitLab's default stage, `test`. If your `stages` lack it, name another:
#   .hogwash: { stage: verify }
# For unmodified programs, the runner's containers need the seccomp profile `.devcontainer/seccomp.json` of hogwash's repository.
# Variables to set:
#   SURVIVE                  a compose file to survey, and to compare with the base of a merge request
#   HOGWASH_REPOSITORY       the Git URL of your copy of hogwash's repository
#   HOGWASH_REFERENCE        its tag, branch or whole commit hash; by default its HEAD
#   HOGWASH_BUILD, HOGWASH   in place of those two: the command that builds a program of your own, and that program's path
.hogwash:
  stage: test
  image: rust:1
  before_script:
    - HOGWASH=.hogwash-program/bin/hogwash
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      exists: ["scenarios/**/*.toml"]
hogwash-build:
  extends: .hogwash
  rules:
    - if: $SURVIVE && ($CI_PIPELINE_SOURCE == "merge_request_event" || $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH)
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      exists: ["scenarios/**/*.toml"]
  needs: []
  cache:
    key: hogwash-program
    paths: [.hogwash-program]
  before_script: []
  script:
    - |
      folder=$CI_PROJECT_DIR/.hogwash-program
      if [ -n "${HOGWASH_BUILD:-}" ]; then
        sh -c "$HOGWASH_BUILD"
        rm -f "$folder/version"
        install -D "${HOGWASH:-target/release/hogwash}" "$folder/bin/hogwash"
      else
        cd "$(mktemp -d)"
        git init --quiet
        git fetch --quiet --depth 1 "${HOGWASH_REPOSITORY:?set it to the Git URL of hogwash}" "${HOGWASH_REFERENCE:-HEAD}"
        git checkout --quiet FETCH_HEAD
        version="$(git rev-parse HEAD) $(uname -m) $(getconf GNU_LIBC_VERSION)"
        if [ "$(cat "$folder/version" 2>/dev/null)" != "$version" ]; then
          unset RUSTFLAGS CARGO_ENCODED_RUSTFLAGS
          cargo install --locked --path reports --force --root "$folder"
          echo "$version" >"$folder/version"
        fi
      fi
  artifacts:
    paths: [.hogwash-program/bin/hogwash]
hogwash-fuzz:
  extends: .hogwash
  needs: [hogwash-build]
  parallel: 4
  script:
    - $HOGWASH fuzz scenarios/ --seeds 100000 --seed-from-commit $CI_COMMIT_SHA --shard $CI_NODE_INDEX/$CI_NODE_TOTAL --time-limit 10min --store store-$CI_NODE_INDEX
  artifacts:
    when: always
    paths: [store-*]
# The merge request shows each finding at its line, compared with the default branch. The image needs the system's programs.
hogwash-survive:
  extends: .hogwash
  needs: [hogwash-build]
  rules:
    - if: $SURVIVE && ($CI_PIPELINE_SOURCE == "merge_request_event" || $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH)
  script:
    - $HOGWASH survive $SURVIVE --time-limit 10min --code-quality findings.json --junit junit.xml --html survey.html
  artifacts:
    when: always
    paths: [survey.html]
    reports:
      codequality: findings.json
      junit: junit.xml
# Can the merge request roll out, and be rolled back? It needs requests, such as a smoke test.
hogwash-change:
  extends: hogwash-survive
  rules:
    - if: $SURVIVE && $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    # A pipeline for merged results runs on a merge, whose first parent has the commits that the target has got meanwhile.
    - |
      base=$CI_MERGE_REQUEST_DIFF_BASE_SHA
      if [ "${CI_MERGE_REQUEST_EVENT_TYPE:-detached}" != detached ]; then
        base=$(git cat-file commit HEAD | sed -n '/^parent /{s///p;q;}')
      fi
      git fetch --quiet --no-tags origin "$base"
    - $HOGWASH survive $SURVIVE --from $base --code-quality findings.json --junit junit.xml --html survey.html
hogwash-merge:
  extends: .hogwash
  needs: [hogwash-build, hogwash-fuzz]
  when: always
  script:
    # The ten minutes end before the seeds do: what is there is merged.
    - $HOGWASH merge store-1 store-2 store-3 store-4 --partial --junit junit.xml
  artifacts:
    when: always
    reports:
      junit: junit.xml
