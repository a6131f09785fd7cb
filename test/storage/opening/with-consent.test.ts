import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import {
  BatchBuilder,
  CorruptIndexError,
  diskFileSystem,
  Log,
  LogManager,
  LossNotAcceptedError,
} from '../../../src/index.ts'
import type { OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import {
  logFileName,
  offsetIndexFileName,
  timeIndexFileName,
} from '../../../src/storage/files/names.ts'
import { permitFor } from '../../../src/storage/opening/consent.ts'
import { NO_EVIDENCE, Trial } from '../../../src/storage/opening/trial.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

function batchOf(value: Buffer): Buffer {
  const builder = new BatchBuilder()
  builder.append(BigInt(1 + (value[0] ?? 0)), { value })
  return builder.build() ?? expect.fail('no batch')
}

function overwrite(path: string, position: number, bytes: readonly number[]): void {
  writeFileSync(
    path,
    readFileSync(path).fill(Buffer.from(bytes), position, position + bytes.length),
  )
}

/** Two segments of five batches, each of 100 bytes. */
function written(config = {}): Log {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir, { config: { 'segment.index.bytes': '1024', ...config } })
  for (let i = 0; i < 10; i++) {
    if (i === 5) log.roll()
    log.appendAsLeader(batchOf(Buffer.alloc(32, i)))
  }
  return log
}

function closed(config = {}): string {
  const log = written(config)
  log.close()
  return log.dir
}

/** The log as a crash left it. The second record is damaged, or the last one is torn. */
function crashed(harm: 'damaged' | 'torn'): string {
  const log = written()
  const { dir } = log
  log.abandon()
  rmSync(join(dir, '.lock'), { force: true })
  if (harm === 'torn') truncateSync(join(dir, logFileName(5n)), 490)
  else overwrite(join(dir, logFileName(0n)), 180, [0xff])
  return dir
}

function endAfterOpening(...parameters: Parameters<typeof Log.open>): bigint {
  const log = Log.open(...parameters)
  log.close()
  return log.logEndOffset
}

test.each([undefined, false])('acceptLoss: %s refuses, and changes nothing', (acceptLoss) => {
  const [dir, onLoss] = [crashed('damaged'), vi.fn()]
  const before = dirBytes(dir)
  const open = (): Log => Log.open(dir, { acceptLoss, onLoss })
  expect(open).toThrow(LossNotAcceptedError)
  expect(open).toThrow('would remove valid records that follow damage: 8 of orders-0')
  expect(dirBytes(dir)).toEqual(before)
  expect(onLoss).not.toHaveBeenCalled()
  expect(endAfterOpening(dir, { readOnly: true })).toBe(10n)
})

test('with acceptLoss a log is recovered as by Kafka, and onLoss is told', () => {
  const [dir, onLoss] = [crashed('damaged'), vi.fn()]
  expect(endAfterOpening(dir, { acceptLoss: true, onLoss })).toBe(1n)
  expect(onLoss.mock.calls).toMatchObject([[{ dir, records: 8 }]])
})

test('a torn last batch and records below the log start are no loss', () => {
  expect(endAfterOpening(crashed('torn'))).toBe(9n)
  expect(endAfterOpening(crashed('damaged'), { logStartOffset: 10n })).toBe(10n)
})

describe('a writable load', () => {
  const logsOf = (dir: string) =>
    Object.entries(dirBytes(dir)).filter(([name]) => name.endsWith('.log'))
  const tried = (dir: string) => {
    const trial = new Trial(diskFileSystem, { endCheck: 'whole' })
    Log.load(dir, { ...trial }).abandon()
    return trial.judge(NO_EVIDENCE)
  }

  test('needs a permit', () => {
    const dir = closed()
    const before = dirBytes(dir)
    expect(() => Log.load(dir, { acceptLoss: true } as never)).toThrow('without a permit')
    expect(dirBytes(dir)).toEqual(before)
  })

  test('gets none for valid records without consent', () => {
    const dir = crashed('damaged')
    const result = tried(dir)
    expect(result.plannedLosses).toMatchObject([{ dir, records: 8 }])
    expect(() => permitFor(result, {})).toThrow(LossNotAcceptedError)
    const log = Log.load(dir, { permit: permitFor(result, { acceptsCut: true }) })
    log.close()
    expect(log.logEndOffset).toBe(1n)
  })

  test('cuts nothing that its trial has not shown, even with consent', () => {
    const dir = crashed('torn')
    const permit = permitFor(tried(dir), { acceptLoss: true })
    overwrite(join(dir, logFileName(0n)), 180, [0xff])
    const before = logsOf(dir)
    expect(() => Log.load(dir, { permit })).toThrow('was damaged since it was checked')
    expect(logsOf(dir)).toEqual(before)
  })
})

describe.each([
  ['in the last segment', false],
  ['before an empty segment', true],
])('a closed log whose last batch is damaged %s', (_, isRolled) => {
  const refused = (position: number): string => {
    const log = written()
    if (isRolled) log.roll()
    log.close()
    overwrite(join(log.dir, logFileName(5n)), position, [0x55])
    const before = dirBytes(log.dir)
    expect(() => Log.open(log.dir)).toThrow(LossNotAcceptedError)
    expect(dirBytes(log.dir)).toEqual(before)
    return log.dir
  }

  test('at the magic, which recovery believes, is refused', () => void refused(416))

  test.each([
    ['a value', 490],
    ['the checksum', 418],
  ])('at %s takes no appends until the batch is given up', (_, position) => {
    const dir = refused(position)
    const log = Log.open(dir, { acceptLoss: true })
    log.appendAsLeader(batchOf(Buffer.alloc(32)))
    expect(Array.from(log.batches(), ({ baseOffset }) => Number(baseOffset))).toEqual([
      0, 1, 2, 3, 4, 5, 6, 7, 8, 9,
    ])
    log.close()
  })
})

test.each([true, false])(
  'a last batch that has moved up is refused after a writer has died with the log, lock left: %s',
  (isLocked) => {
    const dir = join(temporaryDir(), 'orders-0')
    const log = Log.open(closed(), { config: { 'segment.index.bytes': '1024' } })
    cpSync(log.dir, dir, { recursive: true })
    log.close()
    truncateSync(join(dir, timeIndexFileName(5n)), 1020)
    if (!isLocked) rmSync(join(dir, '.lock'))
    overwrite(join(dir, logFileName(5n)), 407, [0x49])
    const lock = { isAlive: () => false }
    expect(() => Log.open(dir, { lock })).toThrow('contradict the producer snapshot')
    expect(endAfterOpening(dir, { lock, acceptLoss: true })).toBe(9n)
  },
)

test.each(['crashed', 'closed'])('a log manager leaves a log offline that was %s', (state) => {
  const dir = crashed(state === 'crashed' ? 'damaged' : 'torn')
  const configOf = () => ({})
  if (state === 'closed') {
    LogManager.open(dirname(dir), { configOf }).close()
    overwrite(join(dir, logFileName(5n)), 108, [0x01])
  }
  const before = dirBytes(dir)
  const refusing = LogManager.open(dirname(dir), { configOf })
  expect(refusing.offline.get('orders-0')?.error).toBeInstanceOf(LossNotAcceptedError)
  refusing.close()
  expect(dirBytes(dir)).toEqual(before)
  const accepting = LogManager.open(dirname(dir), { configOf, acceptLoss: true })
  expect(accepting.logs.get('orders-0')?.log.logEndOffset).toBe(state === 'crashed' ? 1n : 6n)
  accepting.close()
})

describe('a log that has lost its end', () => {
  const last = logFileName(5n)
  test.each<[string, (dir: string) => void]>([
    ['the last segment', (dir) => rmSync(join(dir, last))],
    ['all segments', (dir) => [last, logFileName(0n)].forEach((name) => rmSync(join(dir, name)))],
    ['whole batches', (dir) => truncateSync(join(dir, last), 200)],
    ['the size of its last batch', (dir) => overwrite(join(dir, last), 411, [20])],
  ])('with %s is refused until that is accepted', (_, harm) => {
    const dir = closed()
    harm(dir)
    const before = dirBytes(dir)
    expect(() => Log.open(dir)).toThrow(LossNotAcceptedError)
    expect(dirBytes(dir)).toEqual(before)
    const end = endAfterOpening(dir, { acceptLoss: true })
    expect(endAfterOpening(dir)).toBe(end)
  })

  test('opens if only a part of its last batch is missing', () => {
    const dir = closed()
    truncateSync(join(dir, last), 495)
    expect(endAfterOpening(dir)).toBe(9n)
  })

  test('is not taken for a closed log whose index is wrong', () => {
    const dir = closed({ 'index.interval.bytes': '0' })
    overwrite(join(dir, offsetIndexFileName(5n)), 3 * 8 + 3, [99])
    expect(() => Log.open(dir)).toThrow(CorruptIndexError)
  })
})

test('a recovery that would rebuild the index of a shortened segment is refused', () => {
  const dir = crashed('torn')
  truncateSync(join(dir, logFileName(0n)), 200)
  expect(() => Log.open(dir)).toThrow('offsets 2 to 4 are lost')
})

test.each([
  ['closed', 0.1],
  ['not closed', 1.1],
])('opening a log that was %s checks at most %d times its bytes', (state, share) => {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir)
  for (let i = 0; i < 4000; i++) log.appendAsLeader(batchOf(Buffer.alloc(1000)))
  if (state === 'closed') log.close()
  else log.abandon()
  let bytesRead = 0
  const fs = new (class extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      const file = super.open(path, mode)
      const read = file.read.bind(file)
      if (path.endsWith('.log')) file.read = (...range) => ((bytesRead += range[2]), read(...range))
      // The end of a dead writer's log is also written again, which is no second check.
      const writeAgain = file.writeAgain?.bind(file)
      file.writeAgain = (from) => {
        const before = bytesRead
        writeAgain?.(from)
        bytesRead = before
      }
      return file
    }
  })(diskFileSystem)
  expect(endAfterOpening(dir, { fs })).toBe(4000n)
  expect(bytesRead).toBeGreaterThan(0)
  expect(bytesRead).toBeLessThan(log.sizeInBytes * share)
})
