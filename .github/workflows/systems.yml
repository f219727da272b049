# The quick tests, a build and a task through the launcher, on the real systems that .ci/run can only imitate.
name: systems

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-latest, platform: x86_64-pc-linux-gnu }
          - { runner: windows-latest, platform: windows_x86_64 }
          - { runner: macos-15-intel, platform: x86_64-apple-darwin }
          - { runner: macos-latest, platform: arm64-apple-darwin }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    env:
      CI: "" # with CI set, a test that lacks BOINC or Wine fails instead of being skipped
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
          cache: pip
          cache-dependency-path: requirements.lock
      - run: python -m pip install --require-hashes --requirement requirements.lock
      - run: python -m pip install --no-deps --no-build-isolation --editable .
      - name: Build an app version, and check it
        run: |
          pymw-package --platform ${{ matrix.platform }}
          pymw-package --check apps
        shell: bash
      - name: Run a task through the launcher
        run: python -m pytest tests/packager/test_this_computer.py
      - name: Run the master's quick tests
        run: python -m pytest --quick --numprocesses auto --dist loadfile tests/master
