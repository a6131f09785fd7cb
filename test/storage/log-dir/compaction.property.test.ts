import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker, type Log } from '../../../src/index.ts'
import { LogManager } from '../../../src/storage/index.ts'
import { runToCompletion, type Steps } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const CONFIG = {
  ...{ 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0' },
  ...{ 'delete.retention.ms': '0', 'segment.bytes': '1000' },
}
/** `send` belongs to a transaction. `fill` stays, and keeps two segments apart. `step` does a part of what `compact` does. */
const EVENTS = [
  ...['send', 'ABORT', 'COMMIT', 'plain', 'fill', 'roll', 'trim'],
  ...['checkpoint', 'compact', 'step', 'kill'],
] as const
type Event = (typeof EVENTS)[number]
/** Enough passes for a marker to go. */
const EXPIRY = Array.from({ length: 4 }, (): Event[] => ['fill', 'compact']).flat()

/** Each kill must keep the stable offset and all records, and show nothing that was aborted. */
async function play(events: readonly Event[]): Promise<void> {
  const logDir = temporaryDir()
  let now = 1_800_000_000_000n
  const open = (): LogManager => LogManager.open(logDir, { configOf: () => CONFIG, now: () => now })
  let logs = open()
  const create = (partition: number): Log =>
    logs.create({ topic: 'orders', partition }, 'AAECAwQFBgcICQoLDA0ODw').log
  let log = create(1)
  let round: Steps<unknown> | undefined
  let sent: bigint[] = []
  const aborted = new Set<bigint>()
  const producer = { producerId: 1n, producerEpoch: 0 }
  const append = (builder: BatchBuilder, key = 'key', bytes = 1): void => {
    builder.append(now, { key: Buffer.from(key), value: Buffer.alloc(bytes) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  // Its pass lies between the checkpoints and the pass of the other.
  append(new BatchBuilder())
  log.roll()
  log = create(0)
  const end = (type: 'ABORT' | 'COMMIT'): void => {
    producer.producerEpoch++
    const marker = buildEndTransactionMarker(
      { type, coordinatorEpoch: 0 },
      { ...producer, timestamp: now },
    )
    log.appendAsLeader(marker, { origin: 'coordinator' })
    if (type === 'ABORT') for (const offset of sent) aborted.add(offset)
    sent = []
  }
  const actions: Record<Event, () => unknown> = {
    send: () => {
      const baseSequence = sent.push(log.logEndOffset) - 1
      append(new BatchBuilder({ ...producer, baseSequence, isTransactional: true }))
    },
    ABORT: () => end('ABORT'),
    COMMIT: () => end('COMMIT'),
    plain: () => append(new BatchBuilder()),
    fill: () => append(new BatchBuilder(), `${now}`, 500),
    roll: () => log.segments.at(-1)?.size !== 0 && log.roll(),
    trim: () => log.lastStableOffset > 0n && log.deleteRecords(log.lastStableOffset - 1n),
    checkpoint: () => logs.checkpointAsync(),
    compact: () => {
      runToCompletion(round ?? logs.cleanDirtyInSteps())
      round = undefined
    },
    step: () => {
      round ??= logs.cleanDirtyInSteps()
      if (round.next().done === true) round = undefined
    },
    kill: () => {
      const { logStartOffset, lastStableOffset } = log
      const before = committedOffsets(log)
      round = undefined
      logs.abandon()
      logs = open()
      log = logs.logs.get('orders-0')?.log ?? expect.fail('the log is offline')
      log.updateHighWatermark(log.logEndOffset)
      expect(log.lastStableOffset).toBe(lastStableOffset)
      const after = committedOffsets(log)
      expect(after.filter((offset) => offset >= logStartOffset)).toEqual(before)
      expect(after.filter((offset) => aborted.has(offset))).toEqual([])
    },
  }
  try {
    for (const event of [...events, 'kill' as const]) {
      now++
      await actions[event]()
      log.updateHighWatermark(log.logEndOffset)
    }
  } finally {
    logs.abandon()
  }
}

function committedOffsets(log: Log): bigint[] {
  const offsets: bigint[] = []
  for (const batch of log.batches({ isolation: 'read_committed' })) {
    if (!batch.isControl) offsets.push(...Array.from(batch.records(), ({ offset }) => offset))
  }
  return offsets
}

it('a kill after compaction changes the outcome of no transaction', async () => {
  const some = fc.oneof(
    fc.tuple(fc.constantFrom(...EVENTS)),
    fc.constantFrom<Event[]>(
      ['send', 'ABORT'],
      ['send', 'fill', 'checkpoint', 'COMMIT', 'plain'],
      EXPIRY,
    ),
  )
  const events = fc.array(some, { maxLength: 15, size: 'max' }).map((all) => all.flat())
  await fc.assert(fc.property(events, play), { numRuns: 15 })
})

it('a transaction whose marker has expired stays committed', () =>
  play([...(['fill', 'send', 'fill', 'checkpoint', 'COMMIT', 'plain'] as const), ...EXPIRY]))

it('an aborted record below the log start stays aborted', () =>
  play(['send', 'ABORT', 'fill', 'roll', 'checkpoint', 'trim', 'compact']))

it('so does one that the start passes after the log was chosen for compaction', () =>
  play(['send', 'ABORT', 'fill', 'roll', 'step', 'step', 'step', 'trim', 'compact']))
