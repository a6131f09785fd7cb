/** Ways to damage any partition that has a log, or to lose a part of it. */
import { readdirSync, rmSync, truncateSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { flip, logsOf, nth, removeSegment, storedBatches } from './written-replicas.ts'

export type LogHarm = (dir: string) => void

const SEGMENTS = { first: 0, middle: 0.5, last: 0.99 }

const pick = <T>(all: readonly T[], share: number): T => nth(all, Math.floor(share * all.length))

const batchesOf = (log: string) => storedBatches(dirname(log)).filter(({ path }) => path === log)

const filesOf = (log: string): string[] =>
  readdirSync(dirname(log))
    .filter((name) => name.startsWith(basename(log, '.log')))
    .map((name) => join(dirname(log), name))

const OF_SEGMENT: Record<string, (log: string) => void> = {
  'lost log': (log) => rmSync(log),
  'lost log and indexes': (log) => removeSegment(log),
  'emptied log': (log) => truncateSync(log),
  'emptied files': (log) => filesOf(log).forEach((path) => truncateSync(path)),
  'lost later batches': (log) => truncateSync(log, pick(batchesOf(log), 0.5).position),
}

/** Each takes whole batches from a segment, and leaves no damaged bytes. */
export const LOSSES: Record<string, LogHarm> = Object.fromEntries(
  Object.entries(SEGMENTS).flatMap(([which, share]) =>
    Object.entries(OF_SEGMENT).map(([what, harm]) => [
      `${what} of the ${which} segment`,
      (dir: string) => harm(pick(logsOf(dir), share)),
    ]),
  ),
)

export const LOG_HARMS: Record<string, LogHarm> = {
  ...LOSSES,
  'lost directory': (dir) => rmSync(dir, { recursive: true }),
  ...Object.fromEntries(
    Object.entries(SEGMENTS).flatMap(([which, share]): [string, LogHarm][] => [
      [`flipped bit in the ${which} batch`, (dir) => flip(pick(storedBatches(dir), share))],
      [
        `torn ${which} batch`,
        (dir) => {
          const { path, position } = pick(storedBatches(dir), share)
          truncateSync(path, position + 30)
        },
      ],
    ]),
  ),
}
