import { readdirSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { temporaryDir } from './temporary.ts'

export interface LogShape {
  readonly segments?: number
  /** Of each segment. A batch has five records in 2 KB, whose key is the number of the batch modulo 500. */
  readonly batches: number
  /** A transaction has seven batches, every third is aborted, and the last may be open. */
  readonly isTransactional?: boolean
}

/** Writes and closes a partition for tests that count what is read of it, and returns its directory. */
export function sizedLog({ segments = 1, batches, isTransactional = false }: LogShape): string {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir)
  const producer = { producerId: 1n, producerEpoch: 0 }
  const value = Buffer.alloc(400, 'v')
  for (let n = 0; n < segments * batches; n++) {
    if (n > 0 && n % batches === 0) log.roll()
    const timestamp = 1_700_000_000_000n + BigInt(n)
    const builder = new BatchBuilder({
      baseOffset: log.logEndOffset,
      partitionLeaderEpoch: 0,
      ...(isTransactional && { ...producer, isTransactional, baseSequence: 5 * n }),
    })
    for (let i = 0; i < 5; i++) builder.append(timestamp, { key: Buffer.from(`${n % 500}`), value })
    log.appendAsFollower(builder.build() ?? Buffer.alloc(0))
    if (!isTransactional || n % 7 !== 6) continue
    const marker = { type: n % 3 === 0 ? 'ABORT' : 'COMMIT', coordinatorEpoch: 0 } as const
    const place = { baseOffset: log.logEndOffset, partitionLeaderEpoch: 0 }
    log.appendAsFollower(buildEndTransactionMarker(marker, { ...producer, ...place, timestamp }))
  }
  log.close()
  return dir
}

/** Gives a closed partition the files of a running broker: preallocated indexes, and no snapshot at the end. */
export function asRunning(dir: string, indexBytes = 10_485_744): string {
  const names = readdirSync(dir).sort()
  const last = (suffix: string): string =>
    join(dir, names.findLast((name) => name.endsWith(suffix)) ?? suffix)
  for (const suffix of ['.index', '.timeindex']) truncateSync(last(suffix), indexBytes)
  rmSync(last('.snapshot'))
  return dir
}
