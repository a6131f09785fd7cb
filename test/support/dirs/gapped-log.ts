import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { batchesIn } from '../../../src/records/batches.ts'
import { offsetOfFileName } from '../../../src/storage/index.ts'
import type { NumberedBatch } from './numbered-log.ts'

/**
 * A log as compaction leaves it in a replica. Batches and markers have a gap before them, after them, on both sides or on none, and
 * a transaction spans two segments. The time index names the last batch of each segment, so that its loss cannot pass for compaction.
 */
export const GAPPED_SEGMENTS: readonly (readonly NumberedBatch[])[] = [
  [
    { at: 0, times: [10, 12] },
    { at: 4, times: [20], transaction: 'open' },
    { at: 7, times: [12, 14, 13] },
    { at: 10, times: [22], transaction: 'ABORT' },
    { at: 13, times: [31, 30], transaction: 'open' },
  ],
  [
    { at: 17, times: [25, 26] },
    { at: 21, times: [33], transaction: 'open' },
    { at: 26, times: [34, 36, 35] },
    { at: 30, times: [40], transaction: 'COMMIT' },
    { at: 31, times: [50, 52] },
    { at: 33, times: [54] },
  ],
  [
    { at: 36, times: [60], transaction: 'open' },
    { at: 40, times: [70, 71] },
    { at: 44, times: [72], transaction: 'COMMIT' },
    { at: 46, times: [82] },
  ],
]

export interface PlacedBatch {
  /** Of its `.log` file. */
  readonly path: string
  readonly position: number
  readonly baseOffset: bigint
  /** Whether it would lie inside its segment and between its neighbours with this base offset. */
  readonly fitsAt: (baseOffset: bigint) => boolean
  /** Overwrites its base offset. */
  readonly moveTo: (baseOffset: bigint) => void
}

/** The batches of an intact partition, in order. */
export function placedBatches(dir: string): PlacedBatch[] {
  const names = readdirSync(dir)
    .filter((name) => name.endsWith('.log'))
    .sort()
  return names.flatMap((name, n) => {
    const path = join(dir, name)
    const bytes = readFileSync(path)
    const batches = [...batchesIn(bytes)]
    return batches.map(({ baseOffset, lastOffset, place: { position = 0 } }, at): PlacedBatch => {
      const above = batches[at - 1]?.lastOffset ?? (offsetOfFileName(name) ?? 0n) - 1n
      const below = batches[at + 1]?.baseOffset ?? offsetOfFileName(names[n + 1] ?? '')
      return {
        ...{ path, position, baseOffset },
        fitsAt: (to) => to > above && (below === undefined || to + lastOffset - baseOffset < below),
        moveTo: (to) => {
          const moved = Buffer.from(bytes)
          moved.writeBigInt64BE(to, position)
          writeFileSync(path, moved)
        },
      }
    })
  })
}

/** Each batch with each base offset nearby, and some far away, at which it overlaps a neighbour or leaves its segment. */
export function overlappingMoves(dir: string): (readonly [PlacedBatch, bigint])[] {
  const distances = [-256, -16, -8, -6, -5, -4, -3, -2, -1, 1, 2, 3, 4, 5, 6, 8, 16, 2 ** 40]
  return placedBatches(dir).flatMap((batch) =>
    distances
      .map((distance) => [batch, batch.baseOffset + BigInt(distance)] as const)
      .filter(([, to]) => !batch.fitsAt(to)),
  )
}
