/**
 * How much later a broker is ready with a schema registry, which has then loaded all its schemas. Each start is a new process, and
 * those with and without the registry alternate.
 *
 *   npm run build && node benchmarks/registry-start.ts [ROUNDS]       9 rounds unless given
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writeChange } from '../src/kafka/internal-topics/schemas/records.ts'
import { startBroker } from '../src/server/index.ts'
import { median, threeDigits } from './peers/statistics.ts'

const LIBRARY = new URL('../dist/server/index.js', import.meta.url).href
const FIELDS = Array.from({ length: 10 }, (_, i) => ({ name: `field${i}`, type: 'string' }))

/** Each schema is a batch of its own, as a registry writes them. */
async function fill(dir: string, count: number): Promise<void> {
  await using broker = await startBroker({
    dir,
    topics: { _schemas: { config: { 'cleanup.policy': 'compact' } } },
  })
  for (let id = 1; id <= count; id++) {
    const schema = JSON.stringify({ type: 'record', name: `R${id}`, fields: FIELDS })
    await broker.seed('_schemas', [
      writeChange({ type: 'SCHEMA', schema: { subject: `s${id}`, version: 1, id, schema } }),
    ])
  }
}

function startMs(dir: string, schemaRegistry: boolean): number {
  const program = `
    const { startBroker } = await import(${JSON.stringify(LIBRARY)})
    const began = performance.now()
    const broker = await startBroker(${JSON.stringify({ dir, schemaRegistry })})
    console.log(String(performance.now() - began))
    await broker.close()`
  return Number(execFileSync(process.execPath, ['--input-type=module', '-e', program]))
}

for (const count of [0, 10_000, 20_000, 40_000]) {
  const dir = mkdtempSync(join(tmpdir(), 'kafkats-'))
  try {
    await fill(dir, count)
    const delays = Array.from(
      { length: Number(process.argv[2] ?? 9) },
      () => startMs(dir, true) - startMs(dir, false),
    )
    console.log(`${count} schemas: ready ${threeDigits(median(delays))} ms later`)
  } finally {
    rmSync(dir, { recursive: true })
  }
}
