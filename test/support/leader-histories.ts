/** Random histories of leader changes, and the directories that they leave. */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { LEADER_EPOCH_CHECKPOINT_NAME, logFileName } from '../../src/storage/index.ts'

const NOW = 1_767_225_600_000n
const EPOCH_POSITION = 12

/** Replicas that have copied a batch share this object. */
export interface WrittenBatch {
  readonly epoch: number
  readonly baseOffset: bigint
  readonly endOffset: bigint
  readonly bytes: Buffer
}

export interface ReplicaHistory {
  /** From offset 0 on. */
  readonly batches: readonly WrittenBatch[]
  /** Retention has removed the batches below it. */
  readonly startOffset?: bigint
  /** The epoch in which it was elected last, if it has written nothing since. */
  readonly electedIn?: number | undefined
}

export interface LeaderHistory {
  readonly follower: ReplicaHistory
  readonly leader: ReplicaHistory
  /** The end of the batches that both have ever had. */
  readonly commonEnd: bigint
}

/** The value of records that several leaders may have written. */
export const RESENT = 'again'

/** No history reaches it. */
export const LATER_EPOCH = 50

export function endOf(batches: readonly WrittenBatch[]): bigint {
  return batches.at(-1)?.endOffset ?? 0n
}

/** The log with one more batch for each count of records. */
export function appended(
  log: readonly WrittenBatch[],
  epoch: number,
  counts: readonly number[],
  value = `written in epoch ${epoch}`,
): WrittenBatch[] {
  const batches = [...log]
  for (const count of counts) {
    const builder = new BatchBuilder()
    for (let n = 0; n < count; n++) builder.append(NOW, { key: null, value: Buffer.from(value) })
    const bytes = Buffer.from(builder.build() ?? [])
    const baseOffset = endOf(batches)
    bytes.writeBigInt64BE(baseOffset)
    bytes.writeInt32BE(epoch, EPOCH_POSITION)
    batches.push({ epoch, baseOffset, endOffset: baseOffset + BigInt(count), bytes })
  }
  return batches
}

function commonOf(a: readonly WrittenBatch[], b: readonly WrittenBatch[]): WrittenBatch[] {
  return a.filter((batch, at) => batch === b[at])
}

/**
 * Any of three replicas is elected, writes some batches or none, and may lose its last ones in a
 * crash. The others copy a part, or stay away.
 */
export function randomHistory(random: () => number): LeaderHistory {
  const below = (limit: number): number => Math.floor(random() * limit)
  const logs: WrittenBatch[][] = [[], [], []]
  for (let [left, epoch] = [1 + below(10), below(2)]; left > 0; left--, epoch += 1 + below(3)) {
    const elected = below(logs.length)
    const counts = Array.from({ length: below(5) }, () => 1 + below(3))
    // Clients send their records again, so different epochs may have the same ones.
    const log = appended(logs[elected] ?? [], epoch, counts, below(3) === 0 ? RESENT : undefined)
    for (const [at, own] of logs.entries()) {
      if (at === elected) logs[at] = log.slice(0, Math.max(0, log.length - below(4) + 2))
      else if (below(2) === 0) {
        const common = commonOf(own, log).length
        logs[at] = log.slice(0, common + below(log.length - common + 2))
      }
    }
  }
  const [follower = [], leader = []] = logs
  const startOf = (log: readonly WrittenBatch[]): bigint =>
    below(5) === 0 ? endOf(log.slice(0, below(log.length + 1))) : 0n
  return {
    follower: { batches: follower, startOffset: startOf(follower) },
    leader: { batches: leader, startOffset: startOf(leader), electedIn: LATER_EPOCH },
    commonEnd: endOf(commonOf(follower, leader)),
  }
}

export interface DirectoryOptions {
  readonly topicId?: string | undefined
  /** Whether compaction has left a batch; it leaves the last one in any case. */
  readonly keeps?: (batch: WrittenBatch) => boolean
  /** How many of its epochs `leader-epoch-checkpoint` lists; with `missing` there is no such file. */
  readonly listed?: number | 'missing' | undefined
}

/** Writes a partition directory without indexes, with four batches in a segment. */
export function writeHistory(
  dir: string,
  { batches, startOffset = 0n, electedIn }: ReplicaHistory,
  { topicId, keeps = () => true, listed }: DirectoryOptions = {},
): string {
  mkdirSync(dir, { recursive: true })
  const present = batches.filter(({ baseOffset }) => baseOffset >= startOffset)
  const starts = new Map<number, bigint>()
  let segment = join(dir, logFileName(startOffset))
  writeFileSync(segment, '')
  for (const [at, batch] of present.entries()) {
    if (!starts.has(batch.epoch)) starts.set(batch.epoch, batch.baseOffset)
    if (at < present.length - 1 && !keeps(batch)) continue
    if (at % 4 === 0) segment = join(dir, logFileName(batch.baseOffset))
    appendFileSync(segment, batch.bytes)
  }
  if (electedIn !== undefined) starts.set(electedIn, endOf(batches))
  if (listed !== 'missing') {
    const lines = [...starts].slice(0, listed).map((entry) => `${entry.join(' ')}\n`)
    writeFileSync(join(dir, LEADER_EPOCH_CHECKPOINT_NAME), `0\n${lines.length}\n${lines.join('')}`)
  }
  if (topicId !== undefined)
    writeFileSync(join(dir, 'partition.metadata'), `version: 0\ntopic_id: ${topicId}`)
  return dir
}
