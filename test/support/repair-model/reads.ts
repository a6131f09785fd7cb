import type { Entry, Model } from './model.ts'
import { type Row, rowOf, timesOf } from './served.ts'

export const ISOLATIONS = ['read_uncommitted', 'read_committed'] as const

/** Where a read begins. The names are those of the flags. */
export interface Start {
  readonly offset?: number
  readonly timestamp?: number
  readonly last?: number
}

/** Every offset, every time and every number of last records, each with one beyond the records. */
export function startsIn(model: Model): Start[] {
  const times = timesOf(model)
  return [
    {},
    ...Array.from({ length: model.end - model.start + 1 }, (_, i) => ({ offset: model.start + i })),
    ...[...times, Math.max(...times) + 1].map((timestamp) => ({ timestamp })),
    ...Array.from({ length: model.records.length + 2 }, (_, last) => ({ last })),
  ]
}

export function flagsOf(start: Start): string[] {
  return Object.entries(start).map(([name, value]) => `--${name}=${value}`)
}

/** The right results of a read. There are several only where {@link Model.stableOffsets} differ. */
export function rightReads(
  model: Model,
  start: Start,
  isolation: (typeof ISOLATIONS)[number],
): Row[][] {
  const { offset = 0, timestamp = 0, last = Infinity } = start
  const select = (entries: Entry[]) =>
    entries
      .filter(
        (it, i) => it.offset >= offset && it.timestamp >= timestamp && entries.length - i <= last,
      )
      .map(rowOf)
  if (isolation === 'read_uncommitted') return [select(model.records)]
  const [least, most] = model.stableOffsets
  return Array.from({ length: most - least + 1 }, (_, i) => select(model.committedBelow(least + i)))
}

export function rowsIn(ndjson: string): Row[] {
  return ndjson.split('\n').flatMap((line) => (line ? rowOf(JSON.parse(line) as Row) : []))
}
