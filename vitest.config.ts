import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'

export default defineConfig({
  resolve: {
    alias: [
      {
        find: /^(?:\.\.\/)+platform\/worker-entry\.ts$/,
        replacement: fileURLToPath(new URL('test/support/worker-entry.ts', import.meta.url)),
      },
    ],
  },
  test: {
    include: ['test/**/*.test.ts'],
    exclude: ['test/interop/**', 'test/versions/**', 'node_modules/**'],
    globalSetup: ['test/support/before-all.ts', 'scripts/dev-bundle.js'],
    setupFiles: ['test/support/setup.ts'],
    // Tests end in seconds. The limits only end what hangs, on a machine with other work too.
    testTimeout: process.env['EXHAUSTIVE'] === '1' ? 1_200_000 : 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000, interval: 10 } },
    // Two cores have something to do while a third file waits for a process or a timer.
    maxWorkers: 3,
    // Files share what is loaded: a third of the time would go into loading it again for each.
    isolate: false,
  },
})
