import { readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { inOneGo, Log } from '../../../src/storage/index.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

const START = 1_800_000_000_000n
const OPTIONS = { config: { 'index.interval.bytes': '100' }, now: () => START }

const STEP = fc.record({
  kind: fc.constantFrom('batch', 'batch', 'batch', 'batch', 'marker', 'roll', 'restart'),
  producerId: fc.bigInt(0n, 2n),
  time: fc.bigInt(0n, 20n),
  count: fc.integer({ min: 1, max: 3 }),
})
type Step = typeof STEP extends fc.Arbitrary<infer Value> ? Value : never

function play(dir: string, steps: readonly Step[]): Log {
  let log = Log.open(dir, OPTIONS)
  for (const { kind, producerId, time, count } of steps) {
    const producer = { producerId, producerEpoch: 0 }
    if (kind === 'restart') {
      log.close()
      log = Log.open(dir, OPTIONS)
    } else if (kind === 'roll') {
      if (log.segments.at(-1)?.size !== 0) log.roll()
    } else if (kind === 'marker') {
      const end = { type: count === 1 ? 'ABORT' : 'COMMIT', coordinatorEpoch: 0 } as const
      const marker = buildEndTransactionMarker(end, { ...producer, timestamp: START + time })
      log.appendAsLeader(marker, { origin: 'coordinator' })
    } else {
      const last = log.producerState.producer(producerId)?.batches.at(-1)?.lastSequence ?? -1
      const builder = new BatchBuilder({
        ...producer,
        baseSequence: last + 1,
        isTransactional: true,
      })
      for (let i = 0; i < count; i++) builder.append(START + time, { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
  }
  return log
}

const filesOf = (dir: string): string[] =>
  readdirSync(dir).map((name) => `${name} ${readFileSync(join(dir, name), 'base64')}`)

it('a truncation leaves the same files and producers whether or not it was prepared', () => {
  const steps = fc.array(STEP, { minLength: 5, maxLength: 30, size: 'max' })
  const loss = fc.constantFrom('nothing', 'nothing', 'snapshots', 'time indexes')
  fc.assert(
    fc.property(steps, loss, fc.bigInt(1n, 12n), (played, lost, cut) => {
      const [plain, prepared] = [false, true].map((isPrepared) => {
        const dir = join(temporaryFolder(), 'orders-0')
        let log = play(dir, played)
        if (lost !== 'nothing') {
          log.close()
          const names = readdirSync(dir).map((name) => join(dir, name))
          const snapshots = names.filter((name) => name.endsWith('.snapshot'))
          if (lost === 'snapshots') for (const name of snapshots.slice(0, -1)) rmSync(name)
          else for (const name of names) if (name.endsWith('.timeindex')) truncateSync(name)
          log = Log.open(dir, OPTIONS)
        }
        const offset = log.logEndOffset > cut ? log.logEndOffset - cut : 0n
        if (isPrepared) inOneGo(log.prepareTruncation(offset, () => true))
        log.truncateTo(offset)
        const outcome = {
          snapshots: log.producerState.snapshotOffsets,
          producers: Array.from(log.producerState.producers(), (entry) => ({
            ...entry,
            batches: entry.batches,
          })),
          lastStableOffset: log.lastStableOffset,
          largest: log.segments.at(-1)?.maxTimestampSoFar,
        }
        log.close()
        return { ...outcome, files: filesOf(dir) }
      })
      expect(prepared).toEqual(plain)
    }),
    { numRuns: 100 },
  )
})
