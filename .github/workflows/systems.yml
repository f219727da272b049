# Tries PyMW on the real systems that .ci/run can only imitate. docs/contributors/testing.md#real-systems explains it.
name: systems

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  try:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-latest, windows-latest, macos-15-intel, macos-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 150
    defaults:
      run:
        shell: bash
    env:
      CI: "" # with CI set, a test that needs Linux fails instead of being skipped
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
          cache: pip
          cache-dependency-path: requirements.lock
      - name: Install PyMW
        id: pymw
        run: |
          python -m pip install --require-hashes --requirement requirements.lock
          python -m pip install --no-deps --no-build-isolation --editable .

      - name: Install BOINC with apt
        if: runner.os == 'Linux'
        timeout-minutes: 15
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends boinc-client
      - name: Install BOINC with winget
        if: runner.os == 'Windows'
        timeout-minutes: 15
        shell: pwsh
        run: >-
          winget install --exact --id UCBerkeley.BOINC --source winget --silent --disable-interactivity
          --accept-package-agreements --accept-source-agreements
      # The cask only downloads BOINC's installer, which needs a user's clicks. So we take the client out of it.
      - name: Install BOINC with Homebrew
        if: runner.os == 'macOS'
        id: homebrew
        timeout-minutes: 15
        run: |
          brew install --cask boinc
          installer=$(find "$(brew --caskroom)/boinc" -name BOINC.pkg -print -quit)
          pkgutil --expand-full "$installer" "$RUNNER_TEMP/boinc"
          client=$(find "$RUNNER_TEMP/boinc" -path '*/BOINCManager.app/Contents/Resources/boinc' -print -quit)
          test -f "$client"
          echo "client=$client" >>"$GITHUB_OUTPUT"
      - name: Install Rosetta, which runs the app version for Intel
        if: ${{ !cancelled() && runner.os == 'macOS' && runner.arch == 'ARM64' }}
        timeout-minutes: 15
        run: arch -x86_64 /usr/bin/true || sudo softwareupdate --install-rosetta --agree-to-license

      # These steps also run after a failure, so that one run shows all that is wrong.
      - name: Try PyMW on this system
        if: ${{ !cancelled() && steps.pymw.outcome == 'success' }}
        timeout-minutes: 75
        env:
          MAC_CLIENT: ${{ steps.homebrew.outputs.client }}
        run: exec python -m scripts.try_system --output pymw-trial.zip ${MAC_CLIENT:+--mac-client "$MAC_CLIENT"}
      - name: Keep the rows and the logs
        if: ${{ always() && steps.pymw.outcome == 'success' }}
        uses: actions/upload-artifact@v6
        with:
          name: pymw-trial-${{ matrix.runner }}
          path: pymw-trial.zip
          if-no-files-found: error
      - name: Run the master's quick tests
        if: ${{ !cancelled() && steps.pymw.outcome == 'success' }}
        timeout-minutes: 30
        run: python -m pytest --numprocesses auto --dist loadfile --quick tests/master
