import { defineConfig } from 'vitest/config'

// Tests against Apache Kafka itself. A JVM starts for each file, so there is one worker and time to wait.
export default defineConfig({
  test: {
    include: ['test/interop/**/*.test.ts'],
    exclude: ['**/node_modules/**'],
    globalSetup: ['test/interop/oracle/fetch.ts'],
    setupFiles: ['test/support/setup.ts'],
    // The limits only end what hangs, on a machine with other work too.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 60_000, interval: 100 } },
    maxWorkers: 1,
  },
})
