# Fuzzes every merge request for ten minutes on four machines: include from .gitlab-ci.yml, or copy.
# For a stack of your own, set HOGWASH_BUILD and HOGWASH to what builds and what is your program.
stages: [build, fuzz, merge]
variables:
  HOGWASH_BUILD: cargo build --profile dist --locked
  HOGWASH: target/dist/hogwash
  CARGO_HOME: $CI_PROJECT_DIR/.cargo-home
.hogwash:
  image: rust:1
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
hogwash-build:
  extends: .hogwash
  stage: build
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event" || ($SURVIVE && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH)
  cache:
    key:
      files: [Cargo.lock]
    paths: [.cargo-home/registry, target]
  script:
    - $HOGWASH_BUILD
  artifacts:
    paths: [$HOGWASH]
hogwash-fuzz:
  extends: .hogwash
  stage: fuzz
  needs: [hogwash-build]
  parallel: 4
  script:
    - $HOGWASH fuzz scenarios/ --seeds 100000 --seed-from-commit $CI_COMMIT_SHA --shard $CI_NODE_INDEX/$CI_NODE_TOTAL --time-limit 10min --store store-$CI_NODE_INDEX
  artifacts:
    when: always
    paths: [store-*]
# Set SURVIVE to a compose file, and the merge request shows each finding at its line. The image needs the system's programs.
hogwash-survive:
  extends: .hogwash
  stage: fuzz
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
hogwash-merge:
  extends: .hogwash
  stage: merge
  needs: [hogwash-build, hogwash-fuzz]
  when: always
  script:
    # The ten minutes end before the seeds do: what is there is merged.
    - $HOGWASH merge store-1 store-2 store-3 store-4 --partial --junit junit.xml
  artifacts:
    when: always
    reports:
      junit: junit.xml
