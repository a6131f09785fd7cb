import { vi } from 'vitest'
import { atEndOfTest } from './cleanup.ts'

/** Collects the process warnings until the end of the test, each with its detail, and prints none. */
export function processWarnings(): readonly string[] {
  const warnings: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((warning, options) => {
    warnings.push([String(warning), options?.detail ?? []].flat().join('\n'))
  })
  atEndOfTest(() => spy.mockRestore())
  return warnings
}
