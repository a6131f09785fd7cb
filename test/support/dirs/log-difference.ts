import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Batch } from '../../../src/records/batch.ts'
import { batchesIn } from '../../../src/records/batches.ts'

/** The batches of a partition directory, in the order of their offsets. */
export function* batchesOf(dir: string): Generator<Batch, void, void> {
  for (const name of readdirSync(dir).sort()) {
    if (name.endsWith('.log')) yield* batchesIn(readFileSync(join(dir, name)))
  }
}

function sumsOf(dir: string): Map<bigint, string> {
  const sums = new Map<bigint, string>()
  for (const batch of batchesOf(dir)) {
    const bytes = batch.buffer.subarray(0, batch.sizeInBytes)
    sums.set(batch.baseOffset, createHash('sha1').update(bytes).digest('hex'))
  }
  return sums
}

/** What differs between two replicas from where both have batches; undefined if nothing does. */
export function logDifference(mine: string, theirs: string): string | undefined {
  const [copy, original] = [sumsOf(mine), sumsOf(theirs)]
  const least = (offsets: Iterable<bigint>): bigint =>
    [...offsets].reduce((a, b) => (a < b ? a : b), 2n ** 63n)
  const [from, theirStart] = [least(copy.keys()), least(original.keys())]
  const start = from > theirStart ? from : theirStart
  const all = new Set([...copy.keys(), ...original.keys()].filter((offset) => offset >= start))
  const wrong = [...all].filter((offset) => copy.get(offset) !== original.get(offset))
  if (wrong.length > 0) return `${wrong.length} of ${all.size} batches, the first at ${wrong[0]}`
  return all.size === 0 ? 'there is nothing to compare' : undefined
}
