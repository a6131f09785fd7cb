import assert from 'node:assert'
import { TestRunner } from 'vitest'
import { IS_LINUX } from '../linux-tests.ts'

/** Skips the running test on other systems. `beforeEach(needLinux)` does so for a suite. */
export function needLinux(): void {
  const test = TestRunner.getCurrentTest()
  assert(test !== undefined, 'no test is running')
  test.context.skip(!IS_LINUX, 'it needs Linux')
}
