import * as fc from 'fast-check'

/** Checks a property, and with `FUZZ_SECONDS` repeats that with the following seeds for so much CPU time. */
export async function fuzz<T>(property: fc.Property<T>, numRuns: number): Promise<void> {
  const start = process.cpuUsage()
  let { seed = 1 } = fc.readConfigureGlobal()
  do {
    await fc.assert(property, { seed: seed++, numRuns })
    await new Promise((resolve) => setImmediate(resolve))
  } while (process.cpuUsage(start).user < Number(process.env['FUZZ_SECONDS'] ?? 0) * 1e6)
}
