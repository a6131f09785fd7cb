import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { BatchBuilder, Log, LogManager, LossNotAcceptedError } from '../../../src/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { folderBytes } from '../../support/folders/repaired.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

/** Two segments of five records, as a crash left them. The second record is damaged, or the last one is torn. */
function crashed(harm: 'damaged' | 'torn'): string {
  const dir = join(temporaryFolder(), 'orders-0')
  const log = Log.open(dir, { config: { 'segment.index.bytes': '1024' } })
  for (let i = 0; i < 10; i++) {
    if (i === 5) log.roll()
    const builder = new BatchBuilder()
    builder.append(1n, { value: Buffer.alloc(32, i) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const [first = '', last = ''] = log.segments.map(({ logPath }) => logPath)
  log.abandon()
  rmSync(join(dir, '.lock'), { force: true })
  if (harm === 'torn') truncateSync(last, 490)
  else writeFileSync(first, readFileSync(first).fill(0xff, 180, 181))
  return dir
}

function warnings(): unknown[][] {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  atEndOfTest(() => spy.mockRestore())
  return spy.mock.calls
}

function endAfterOpening(...parameters: Parameters<typeof Log.open>): bigint {
  const log = Log.open(...parameters)
  log.close()
  return log.logEndOffset
}

test('by default a log is recovered as by Kafka, with a warning', () => {
  const [dir, seen] = [crashed('damaged'), warnings()]
  expect(endAfterOpening(dir)).toBe(1n)
  expect(seen).toEqual([
    [
      `recovery has removed 8 valid records after damage in ${dir}, as Kafka would`,
      expect.objectContaining({ code: 'KAFKATS_RECORDS_LOST' }),
    ],
  ])
})

test('a handler or acceptLoss replaces the warning', () => {
  const [dir, seen, onLoss] = [crashed('damaged'), warnings(), vi.fn()]
  expect(endAfterOpening(dir, { onLoss })).toBe(1n)
  expect(onLoss.mock.calls).toMatchObject([[{ dir, records: 8 }]])
  expect(endAfterOpening(crashed('damaged'), { acceptLoss: true })).toBe(1n)
  expect(seen).toEqual([])
})

test('acceptLoss: false refuses, and changes nothing', () => {
  const dir = crashed('damaged')
  const before = folderBytes(dir)
  const open = (): Log => Log.open(dir, { acceptLoss: false })
  expect(open).toThrow(LossNotAcceptedError)
  expect(open).toThrow('would remove 8 valid records')
  expect(folderBytes(dir)).toEqual(before)
  expect(endAfterOpening(dir, { acceptLoss: false, readOnly: true })).toBe(10n)
})

test('a torn last batch and records below the log start are no loss', () => {
  const seen = warnings()
  expect(endAfterOpening(crashed('torn'))).toBe(9n)
  expect(endAfterOpening(crashed('torn'), { acceptLoss: false })).toBe(9n)
  expect(endAfterOpening(crashed('damaged'), { acceptLoss: false, logStartOffset: 10n })).toBe(10n)
  expect(seen).toEqual([])
})

test('a log manager warns too, or leaves the log offline', () => {
  const [dir, seen] = [crashed('damaged'), warnings()]
  const before = folderBytes(dir)
  const refusing = LogManager.open(dirname(dir), { configOf: () => ({}), acceptLoss: false })
  expect(refusing.offline.get('orders-0')?.error).toBeInstanceOf(LossNotAcceptedError)
  refusing.close()
  expect([folderBytes(dir), seen]).toEqual([before, []])
  LogManager.open(dirname(dir), { configOf: () => ({}) }).close()
  expect(seen).toHaveLength(1)
})
