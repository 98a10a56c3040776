# Fuzzes every pull request for ten minutes on four machines: copy to .github/workflows/hogwash.yml.
# Failures stand as annotations beside the change and in the summary of each job, with the line that reproduces them.
# `scenarios/` is the folder of your scenario files.
# For a stack of your own, set HOGWASH_BUILD and HOGWASH to what builds and what is your program.
name: hogwash
on: pull_request
env:
  HOGWASH_BUILD: cargo build --profile dist --locked
  HOGWASH: target/dist/hogwash
jobs:
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            target
          key: hogwash-${{ hashFiles('Cargo.lock') }}
      - run: $HOGWASH_BUILD
      - uses: actions/upload-artifact@v4
        with:
          name: program
          path: ${{ env.HOGWASH }}
  fuzz:
    needs: build
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: program
          path: program
      - run: install -D program/* "$HOGWASH"
      - run: |
          $HOGWASH fuzz scenarios/ --seeds 100000 --seed-from-commit ${{ github.sha }} --shard ${{ matrix.shard }}/4 --time-limit 10min --store store
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: store-${{ matrix.shard }}
          path: store
          include-hidden-files: true
  merge:
    needs: fuzz
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: artifacts
      - run: install -D artifacts/program/* "$HOGWASH"
      # The ten minutes end before the seeds do: what is there is merged.
      - run: |
          $HOGWASH merge artifacts/store-1 artifacts/store-2 artifacts/store-3 artifacts/store-4 --partial --junit junit.xml
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: junit
          path: junit.xml
