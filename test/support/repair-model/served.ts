import { expect } from 'vitest'
import {
  diskFileSystem,
  Log,
  OverlayFileSystem,
  readLogDirState,
} from '../../../src/storage/index.ts'
import type { Entry, Model } from './model.ts'

export type Row = Pick<Entry, 'offset' | 'timestamp' | 'key' | 'value'>

/** What a broker gives to its consumers. */
export interface Served {
  readonly start: number
  readonly end: number
  readonly stableOffset: number
  readonly uncommitted: readonly Row[]
  readonly committed: readonly Row[]
  /** For each of {@link timesOf}. */
  readonly lookups: readonly (number | null)[]
}

export function rowOf({ offset, timestamp, key, value }: Row): Row {
  return { offset, timestamp, key, value }
}

/** The time of every entry that there ever was, and one before all. */
export function timesOf(model: Model): number[] {
  return [0, ...new Set(model.entries.map(({ timestamp }) => timestamp))]
}

/** Opens a partition in memory as a broker does that is its only replica. */
export function withBrokerLog<T>(dir: string, now: number, work: (log: Log) => T): T {
  const { logStartOffset, recoveryPoint, cleanShutdown } =
    readLogDirState(diskFileSystem, dir) ?? {}
  const fs = new OverlayFileSystem(diskFileSystem)
  const state = { logStartOffset, recoveryPoint, cleanShutdown }
  const log = Log.open(dir, { ...state, fs, now: () => BigInt(now) })
  try {
    return work(log)
  } finally {
    log.close()
  }
}

export function servedFrom(log: Log, model: Model): Served {
  const rows = (isolation: 'read_committed' | 'read_uncommitted'): Row[] => {
    const found: Row[] = []
    for (const batch of log.batches({ isolation })) {
      for (const { offset, timestamp, key, value } of batch.isControl ? [] : batch.records()) {
        if (offset < log.logStartOffset) continue
        const texts = { key: String(key), value: value?.toString() ?? null }
        found.push({ offset: Number(offset), timestamp: Number(timestamp), ...texts })
      }
    }
    return found
  }
  return {
    start: Number(log.logStartOffset),
    end: Number(log.logEndOffset),
    stableOffset: Number(log.lastStableOffset),
    uncommitted: rows('read_uncommitted'),
    committed: rows('read_committed'),
    lookups: timesOf(model).map((time) => {
      const found = log.offsetForTimestamp(BigInt(time))
      return found === undefined ? null : Number(found.offset)
    }),
  }
}

/** @param mayMiss says for which times a lookup may find nothing, as Kafka's does */
export function expectModel(
  served: Served,
  model: Model,
  mayMiss?: (time: number) => boolean,
): void {
  const [least, most] = model.stableOffsets
  const stableOffset = Math.min(Math.max(served.stableOffset, least), most)
  expect(served).toEqual({
    start: model.start,
    end: model.end,
    stableOffset,
    uncommitted: model.records.map(rowOf),
    committed: model.committedBelow(stableOffset).map(rowOf),
    lookups: timesOf(model).map((time, i) =>
      served.lookups[i] === null && mayMiss?.(time) === true ? null : model.offsetAt(time),
    ),
  })
}

/** The model does not say how far a pass of the cleaner gets, only what it may remove. */
export function followCompaction(model: Model, log: Log): void {
  const left = new Set<number>()
  for (const batch of log.batches())
    for (const { offset } of batch.records()) left.add(Number(offset))
  const removed = model.present.filter(({ offset }) => !left.has(offset))
  expect(removed.filter((entry) => !model.mayCompact(entry))).toEqual([])
  for (const entry of removed) entry.removedBy = 'compact'
}
