name: publish
on: release
jobs:
  image:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - run: docker build --push --file docker/live/Dockerfile --tag example/errands .
