import { expect, test } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { erasePartition } from '../../../src/operations/erase/run.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log, PartitionWriter, replaceFile, segmentBases } from '../../../src/storage/index.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { OffsetSet } from '../../../src/operations/repair/offset-set.ts'
import { isTaken, partOfRow } from '../../support/part.ts'

const DIR = '/data/events-0'
const NOW = 1_767_225_600_000n
const CONFIG = {
  'segment.bytes': '600',
  'index.interval.bytes': '100',
  'segment.index.bytes': '120',
}
const PRODUCER = { producerId: 7n, producerEpoch: 0 }
/**
 * A part of a batch, a whole aborted batch, the end of a segment, a whole committed batch, and the end of the active segment.
 */
const ERASED = [1n, 3n, 4n, 9n, 10n, 12n, 13n, 22n]

/** A log directory that was closed cleanly, with transactions of two records that are committed and aborted in turn. The last one is open. */
function filledDisk(): FaultFileSystem {
  const fs = new FaultFileSystem()
  fs.makeDirectory('/data')
  replaceFile(fs, '/data/.kafka_cleanshutdown', Buffer.alloc(0))
  const writer = PartitionWriter.open(DIR, { fs, config: CONFIG, now: () => NOW })
  for (let i = 0; i < 8; i++) {
    const builder = new BatchBuilder({ ...PRODUCER, baseSequence: 2 * i, isTransactional: true })
    for (const key of ['a', 'b'])
      builder.append(NOW, { key: Buffer.from(key), value: Buffer.from(`value ${i}`) })
    writer.log.appendAsLeader(builder.build() ?? Buffer.alloc(0), { leaderEpoch: i >> 2 })
    if (i === 7) break
    const marker = { type: i % 2 === 0 ? 'COMMIT' : 'ABORT', coordinatorEpoch: 0 } as const
    const bytes = buildEndTransactionMarker(marker, { ...PRODUCER, timestamp: NOW })
    writer.log.appendAsLeader(bytes, { origin: 'coordinator' })
  }
  writer.close({ flush: true })
  return fs
}

function erase(fs: FaultFileSystem, backup: boolean): void {
  const offsets = ERASED.map((offset) => ({ firstOffset: offset, lastOffset: offset }))
  erasePartition(
    { dir: DIR, displayPath: DIR },
    { offsets: OffsetSet.of(offsets), damage: [], isUnparsed: false, revivedKeys: [] },
    { fs, config: CONFIG, now: NOW, dryRun: false, backup, brokerIsStopped: true },
  )
}

/** What a broker finds when it starts on the disk: the records that may be erased, and all that must not change. */
function started(fs: FaultFileSystem): { readonly left: bigint[]; readonly rest: object } {
  const log = Log.open(DIR, {
    ...{ fs, config: CONFIG, now: () => NOW, lock: { isAlive: () => false } },
    cleanShutdown: fs.exists('/data/.kafka_cleanshutdown'),
    // As in the checkpoint, so that no segment is checked that a broker would trust.
    recoveryPoint: 23n,
  })
  const offsetsOf = (isolation: 'log_end' | 'read_committed'): bigint[] => {
    const offsets: bigint[] = []
    for (const batch of log.batches({ isolation })) {
      batch.ensureValid()
      for (const { offset } of batch.records()) offsets.push(offset)
    }
    return offsets
  }
  const stays = (offset: bigint): boolean => !ERASED.includes(offset)
  const all = offsetsOf('log_end')
  const { lastSequence, currentTxnFirstOffset } = log.producerState.producer(7n) ?? {}
  const rest = {
    others: all.filter(stays),
    committed: offsetsOf('read_committed').filter(stays),
    ends: [log.logEndOffset, log.lastStableOffset, log.segments.length],
    producer: [lastSequence, currentTxnFirstOffset],
    epochs: log.leaderEpochs.entries,
  }
  log.close()
  return { left: all.filter((offset) => !stays(offset)), rest }
}

const BEFORE = started(filledDisk())

test.each([false, true])(
  'a crash at any operation loses no other record (backup: %s)',
  (backup) => {
    expect(BEFORE.left).toEqual(ERASED)
    const fs = filledDisk()
    const seen = new Set<string>()
    fs.onOperation = (operation, n, path) => {
      seen.add(operation)
      const crashes = [
        fs.processDeath(),
        fs.powerLoss({ data: 'none', names: 'all', seed: n }),
        fs.powerLoss({ data: 'subset', names: 'prefix', seed: n }),
      ]
      for (const after of partOfRow(n, crashes, crashes.length))
        expect(started(after).rest, `${operation} of ${path}`).toEqual(BEFORE.rest)
    }
    erase(fs, backup)
    fs.onOperation = undefined
    expect(segmentBases(fs, DIR)).not.toEqual(segmentBases(filledDisk(), DIR))
    expect([...seen]).toEqual(expect.arrayContaining(['write', 'sync', 'rename', 'remove']))
    expect(started(fs.powerLoss({ data: 'none', names: 'none', seed: 0 }))).toEqual({
      ...BEFORE,
      left: [],
    })
  },
)

test('after a failure of any operation, the same command finishes the work', () => {
  const counted = filledDisk()
  const first = counted.operations
  erase(counted, false)
  for (let failing = first + 1; failing <= counted.operations; failing++) {
    if (!isTaken(failing, 3)) continue
    const fs = filledDisk()
    fs.failWhen((_, n) => n === failing)
    try {
      erase(fs, false)
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
    }
    const after = fs.processDeath()
    // Their owner is this process, which lives on.
    for (const lock of ['/data/.lock', `${DIR}/.lock`]) after.remove(lock)
    erase(after, false)
    expect(started(after), `operation ${failing}`).toEqual({ ...BEFORE, left: [] })
  }
})
