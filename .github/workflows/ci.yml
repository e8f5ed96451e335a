name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_call:
    inputs:
      scope:
        description: The argument of .ci/run
        type: string
        required: true

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  DOTNET_CLI_TELEMETRY_OPTOUT: "1"
  DOTNET_NOLOGO: "1"

jobs:
  test:
    name: Build and test (${{ matrix.os }})
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: dotnet restore Hyperspace.sln --locked-mode
      - run: dotnet build Hyperspace.sln --no-restore -p:RunAnalyzers=true
      - run: dotnet test Hyperspace.sln --no-build

  gate:
    name: Gate
    runs-on: ubuntu-latest
    # The gate installs PostgreSQL and Chromium with apt-get, which needs root and Debian's package names.
    container:
      image: node:26-bookworm
      # The lab and the sandbox tests create namespaces.
      options: --privileged
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v2
      - run: bash .ci/run "$SCOPE"
        env:
          SCOPE: ${{ inputs.scope || (github.event_name == 'schedule' && 'all') || 'default' }}
