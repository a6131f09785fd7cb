import { vi } from 'vitest'
import { setTimerSource } from '../../src/base/platform/timers.ts'
import { atEndOfTest } from './cleanup.ts'

/** `vi.useFakeTimers` until the end of the test, and for the broker's code too, which otherwise ignores fake timers. */
export function useFakeTimers(options?: Parameters<typeof vi.useFakeTimers>[0]): void {
  vi.useFakeTimers(options)
  atEndOfTest(() => void vi.useRealTimers())
  followGlobalTimers()
}

/** Until the end of the test the broker's code goes by the global timers and clocks, whatever replaces them. */
export function followGlobalTimers(): void {
  setTimerSource(globalThis)
  atEndOfTest(() => setTimerSource())
}
