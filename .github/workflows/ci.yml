name: ci

on:
  push:
    branches: [main]
  pull_request:
  # These two make the full run.
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        part: [tests, package, kafka]
    runs-on: ubuntu-latest
    timeout-minutes: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 360 || 90 }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          cache: npm
      - uses: actions/setup-python@v5
      - uses: actions/setup-java@v4
        if: matrix.part == 'kafka'
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/cache@v4
        if: matrix.part == 'kafka'
        with:
          path: ~/.cache/kafkats-oracle
          key: kafka-oracle-${{ hashFiles('test/interop/oracle/**') }}
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.part == 'tests'
      - run: .ci/run ${{ matrix.part }} ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'full' || '' }}

  campaigns:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          cache: npm
      - uses: actions/setup-python@v5
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/cache@v4
        with:
          path: ~/.cache/kafkats-oracle
          key: kafka-oracle-${{ hashFiles('test/interop/oracle/**') }}
      - run: .ci/run full campaigns

  # Most tests need the tools of Linux. These need only Node, and run the commands that write on the real file system.
  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run build
      - run: node bin/run.js verify fixtures/broker-4.1.0
      - run: npx vitest run test/base/platform/other-systems.test.ts -t "this system"
      - run: npx vitest run test/base/bytes test/kafka/client/retries.test.ts test/commands/read/schemas.test.ts
