import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { randomNumbers } from '../../../src/operations/bench/workload.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { COMPRESSION_TYPES } from '../../../src/records/compression.ts'
import { Log } from '../../../src/storage/index.ts'
import { FIRST_TIME } from './numbered-log.ts'
import { temporaryDir } from './temporary.ts'

type Random = (below: number) => number

export interface TopicShape {
  /** The value of the nth record of the topic. By default it is JSON, whose types change late. */
  readonly valueAt?: (n: number) => Buffer
  readonly batchCount?: number
  readonly harmCount?: number
  /** No key occurs in several partitions, as `--latest-per-key` needs it. */
  readonly hasOwnKeys?: boolean
}

function orderAt(n: number): Buffer {
  const note = [{}, { note: '=1+1' }, { note: n > 900 ? null : 'Müller' }][n % 3]
  const id = n === 5600 ? 0.5 : n
  return Buffer.from(
    JSON.stringify({ id, tags: ['a', `t${n % 7}`], ...note, ...(n === 6200 && { late: true }) }),
  )
}

export const ownKeySuffix = (partition: number): string => '+'.repeat(partition)

/** A log directory with three partitions of the topic `t`. They have several segments, all codecs, gaps and transactions. */
export function seededTopic(
  seed: number,
  { valueAt = orderAt, batchCount = 90, harmCount = 0, hasOwnKeys = false }: TopicShape = {},
): string {
  const next = randomNumbers(seed)
  const random: Random = (below) => Math.floor(next() * below)
  const logDir = temporaryDir()
  let n = 0
  for (let partition = 0; partition < 3; partition++) {
    const log = Log.open(join(logDir, `t-${partition}`))
    const open = new Set<bigint>()
    for (let index = 0; index < batchCount; index++) {
      const baseOffset = log.logEndOffset + BigInt(index > 0 && random(8) === 0 ? 1 + random(9) : 0)
      if (index > 0 && random(batchCount / 5) === 0) log.roll()
      const producerId = BigInt(random(5))
      const producer = { producerId, producerEpoch: 0, baseOffset, partitionLeaderEpoch: 0 }
      const timestamp = BigInt(FIRST_TIME + 10 * index + random(30))
      if (random(3) > 0 && open.delete(producerId)) {
        const type = random(3) === 0 ? 'ABORT' : 'COMMIT'
        log.appendAsFollower(
          buildEndTransactionMarker({ type, coordinatorEpoch: 0 }, { ...producer, timestamp }),
        )
        continue
      }
      if (producerId < 2n) open.add(producerId)
      const builder = new BatchBuilder({
        ...{ ...producer, baseSequence: n, isTransactional: producerId < 2n },
        compressionType: COMPRESSION_TYPES[random(12)] ?? 'none',
      })
      for (let left = random(12); left >= 0; left--, n++) {
        builder.append(timestamp, {
          key:
            n % 97 === 50
              ? null
              : Buffer.from(`k${random(60)}${hasOwnKeys ? ownKeySuffix(partition) : ''}`),
          value: n % 41 === 40 ? null : valueAt(n),
          headers: n % 5 === 0 ? [{ key: Buffer.from('h'), value: Buffer.from(`${n}`) }] : [],
        })
      }
      log.appendAsFollower(builder.build() ?? Buffer.alloc(0))
    }
    log.close()
  }
  writeFileSync(join(logDir, 'log-start-offset-checkpoint'), `0\n1\nt 1 ${random(20)}\n`)
  for (let count = 0; count < harmCount; count++) harm(join(logDir, `t-${random(3)}`), random)
  return logDir
}

function harm(dir: string, random: Random): void {
  const named = (suffix: string): string[] =>
    readdirSync(dir)
      .sort()
      .flatMap((name) => (name.endsWith(suffix) ? join(dir, name) : []))
  const logs = named('.log')
  const log = logs[random(logs.length)] ?? ''
  const bytes = readFileSync(log)
  const flip = (at: number): void => {
    if (at < bytes.length)
      writeFileSync(log, bytes.fill(bytes.readUInt8(at) ^ (1 << random(8)), at, at + 1))
  }
  const baseOffsetAt = (): number => {
    let at = 0
    while (at + 12 < bytes.length && random(8) > 0) at += 12 + bytes.readUInt32BE(at + 8)
    return at + 7
  }
  const harms = [
    () => flip(random(bytes.length)),
    () => flip(baseOffsetAt()),
    () => truncateSync(log, random(bytes.length)),
    () => logs.length > 1 && rmSync(log),
    () => named('index').forEach((path) => rmSync(path)),
  ]
  harms[random(harms.length)]?.()
}
