# Sweeps a real cluster for ten minutes on every pull request: copy to .github/workflows/cluster.yml.
# It begins with partitions and a shared power loss. `etcd.toml` is your scenario, without faults.
# Set HOGWASH_BUILD and HOGWASH to what builds or fetches the program, and to where it is then.
name: cluster
on: pull_request
env:
  HOGWASH_BUILD: cargo build --profile dist --locked
  HOGWASH: target/dist/hogwash
jobs:
  sweep:
    # A run replays wherever the same programs are, so keep their version fixed.
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            target
          key: hogwash-${{ hashFiles('Cargo.lock') }}
      - run: $HOGWASH_BUILD
      - run: sudo apt-get update && sudo apt-get install --yes etcd-server
      - run: |
          $HOGWASH fuzz etcd.toml --sweep --seed-from-commit ${{ github.sha }} --time-limit 10min --store store --junit junit.xml
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: store
          path: store
          include-hidden-files: true
