import { defineConfig } from 'vitest/config'
import { filesOf } from './test/groups.ts'
import { IS_LINUX, LINUX_TESTS } from './test/linux-tests.ts'
import { compiledSources } from './test/support/compiled-sources.ts'

// The mode names a group of test/groups.ts. Without a mode all files run.
export default defineConfig(({ mode }) => ({
  plugins: [compiledSources()],
  test: {
    include: filesOf(mode).include,
    exclude: [
      'test/interop/**',
      'test/versions/**',
      'node_modules/**',
      ...filesOf(mode).exclude,
      ...(IS_LINUX ? [] : LINUX_TESTS),
    ],
    execArgv: [
      // Many tests give the library a damaged or partial log on purpose.
      '--disable-warning=KAFKATS_LOG_NOTE',
      // A worker holds all of the code, so each collection of its garbage is long. With this room there are few of them.
      '--initial-old-space-size=512',
      '--min-semi-space-size=32',
      // Otherwise every 64 MB of new buffers start such a collection.
      '--external-memory-accounted-in-global-limit',
    ],
    globalSetup: ['test/support/before-all.ts', 'test/support/bundle-ahead.ts'],
    setupFiles: ['test/support/setup.ts', 'test/support/bundled-workers.ts'],
    // Tests end in seconds. The limits only end what hangs, on a machine with other work too.
    testTimeout: process.env['EXHAUSTIVE'] === '1' ? 1_200_000 : 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000, interval: 10 } },
    // Two cores have something to do while a third file waits for a process or a timer.
    maxWorkers: 3,
    // Files share what is loaded: a third of the time would go into loading it again for each.
    isolate: false,
  },
}))
