import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import Export from '../../src/commands/export.ts'
import Groups from '../../src/commands/groups.ts'
import Info from '../../src/commands/info.ts'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import Topics from '../../src/commands/topics.ts'
import Verify from '../../src/commands/verify.ts'
import {
  CorruptBatchError,
  InvalidArgumentError,
  LossNotAcceptedError,
  NotAPartitionError,
  openLog,
} from '../../src/index.ts'
import {
  exportRecords,
  groups,
  info,
  type OperationOptions,
  type Progress,
  readRecords,
  type RecordJson,
  recover,
  topics,
  verify,
} from '../../src/operations/index.ts'
import { stringify } from '../../src/render/json.ts'
import { copyFixture, FIXTURES } from '../support/fixtures.ts'
import { dirState } from '../support/dirs/state.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { jbodNode } from '../support/dirs/unpacked.ts'
import { EXHAUSTIVE } from '../support/part.ts'
import { logDirWith } from '../support/readers.ts'
import { runCommand } from '../support/run-command.ts'
import { needLinux } from '../support/linux.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
const ORDERS = join(ROOT, 'orders-zstd-0')
const DAMAGED = join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')

async function printed(
  command: Parameters<typeof runCommand>[0],
  ...args: string[]
): Promise<string> {
  return (await runCommand(command, [...args, '--json'])).stdout.trimEnd()
}

async function all(
  records: AsyncIterable<RecordJson>,
  into: RecordJson[] = [],
): Promise<RecordJson[]> {
  for await (const record of records) into.push(record)
  return into
}

/** Every operation reads all of this log directory, so it has few records. */
const ROOT_FOR_PROGRESS = EXHAUSTIVE
  ? ROOT
  : logDirWith(temporaryDir(), ['__consumer_offsets-0', 'appendtime-0', 'trimmed-0'])

const outputFile = (name: string): string => join(temporaryDir(), name)

describe('the result is what --json prints', () => {
  test.each([ROOT, DAMAGED])('of verify in %s', async (path) => {
    const result = await verify(path, { deep: true })
    const timeless = (text: string): string => text.replace(/"seconds": .*/, '')
    expect(result.ok).toBe(path === ROOT)
    expect(timeless(stringify(result, 2))).toBe(timeless(await printed(Verify, path, '--deep')))
  })

  test('of info, topics and groups', async () => {
    expect(stringify(await info(ORDERS), 2)).toBe(await printed(Info, ORDERS))
    expect(stringify(await topics(ROOT, { internal: true }), 2)).toBe(
      await printed(Topics, ROOT, '--internal'),
    )
    const now = '2026-12-01T00:00:00Z'
    expect(stringify(await groups(ROOT, { now: BigInt(Date.parse(now)) }), 2)).toBe(
      await printed(Groups, ROOT, '--now', now),
    )
  })

  test('of recover', async () => {
    const result = await recover(DAMAGED, { dryRun: true })
    expect(stringify(result, 2)).toBe(await printed(Recover, DAMAGED, '--dry-run'))
  })

  test.each([
    [{}, []],
    [
      { topic: 'payments', isolation: 'read_committed' },
      ['--topic', 'payments', '--isolation', 'read_committed'],
    ],
    [
      { topic: 'keyed', partition: 1, encoding: 'hex' },
      ['--topic', 'keyed', '--partition', '1', '--encoding', 'hex'],
    ],
    [{ key: 'customer-5', where: 'qty > 3' }, ['--key', 'customer-5', '--where', 'qty > 3']],
    [
      { topic: 'orders-lz4', offset: 7n, untilOffset: 90n },
      ['--topic', 'orders-lz4', '--offset', '7', '--until-offset', '90'],
    ],
    [
      { timestamp: 1767225600000n, untilTimestamp: 1767225609000n },
      ['--timestamp', '1767225600000', '--until-timestamp', '1767225609000'],
    ],
  ] as const)('of readRecords with %o', async (options, flags) => {
    const lines = (await all(readRecords(ROOT, options))).map((record) => stringify(record))
    expect(lines.length).toBeGreaterThan(0)
    expect(lines.join('\n')).toBe(await printed(Read, ROOT, '--decoder', 'none', ...flags))
  })

  test.each(['parquet', 'csv', 'ndjson'])(
    'of exportRecords to %s, and the file is the same',
    async (format) => {
      const output = outputFile(`payments.${format}`)
      const result = await exportRecords(ROOT, { output, topic: 'payments' })
      const bytes = readFileSync(output)
      expect(stringify(result, 2)).toBe(
        await printed(Export, ROOT, '--topic', 'payments', '-o', output, '--force'),
      )
      expect(readFileSync(output).equals(bytes)).toBe(true)
    },
  )
})

describe.each<[string, (logDir: string, options: OperationOptions) => Promise<unknown>]>([
  ['verify', verify],
  ['verify in threads', (logDir, options) => verify(logDir, { ...options, threads: 2 })],
  ['info', info],
  ['topics', topics],
  ['groups', groups],
  ['recover', (logDir, options) => recover(logDir, { ...options, dryRun: true })],
  ['readRecords', (logDir, options) => all(readRecords(logDir, options))],
  [
    'exportRecords',
    (logDir, options) => exportRecords(logDir, { ...options, output: outputFile('all.csv') }),
  ],
])('%s', (name, operation) => {
  test('reports progress, and prints nothing', async () => {
    const writes = [vi.spyOn(process.stdout, 'write'), vi.spyOn(process.stderr, 'write')]
    const seen: Progress[] = []
    const partial = operation(jbodNode().second, { onNote: () => undefined })
    await (name.endsWith('Records') ? expect(partial).rejects.toThrow('incomplete') : partial)
    await operation(ROOT_FOR_PROGRESS, { onProgress: (progress) => seen.push(progress) })
    const written = writes.flatMap((write) => write.mock.calls.map(([text]) => String(text)))
    for (const write of writes) write.mockRestore()
    expect(written.join('')).toBe('')
    const done = seen.map(({ doneBytes }) => doneBytes)
    expect(done).toEqual(done.toSorted((a, b) => a - b))
    expect(done.at(-1)).toBeGreaterThan(0)
    expect(done.at(-1)).toBeLessThanOrEqual(seen[0]?.totalBytes ?? Infinity)
  })

  test('rejects with the reason of its signal, before it begins and on the way', async () => {
    const reason = new Error('enough')
    await expect(operation(ROOT, { signal: AbortSignal.abort(reason) })).rejects.toBe(reason)
    const stop = new AbortController()
    const onProgress = vi.fn(() => stop.abort(reason))
    await expect(operation(ROOT, { signal: stop.signal, onProgress })).rejects.toBe(reason)
    expect(onProgress).toHaveBeenCalledOnce()
  })

  test("rejects with the library's errors", async () => {
    await expect(operation(join(ROOT, 'nothing'), {})).rejects.toThrow(NotAPartitionError)
  })
})

test('an empty list of paths is not sound', async () => {
  await expect(verify([])).rejects.toThrow(InvalidArgumentError)
})

test('a misspelt failOn does not make damage ok', async () => {
  await expect(verify(ROOT, { failOn: 'warn' as 'warning' })).rejects.toThrow(InvalidArgumentError)
})

test('failOn decides what is ok', async () => {
  const path = join(FIXTURES, 'damaged/no-indexes/before/ledger-0')
  expect((await verify(path)).ok).toBe(true)
  expect((await verify(path, { failOn: 'warning' })).ok).toBe(false)
})

test('notes go to onNote', async () => {
  const onNote = vi.fn()
  await topics(jbodNode().first, { onNote })
  expect(onNote).toHaveBeenCalledWith(expect.stringContaining('orders-1'))
})

test('a summary that would be incomplete rejects, unless onError takes the damage', async () => {
  const logDir = copyFixture(ROOT)
  const dir = join(logDir, '__consumer_offsets-0')
  const log = join(dir, readdirSync(dir).find((name) => name.endsWith('.log')) ?? '')
  writeFileSync(log, readFileSync(log).fill(0xff, 70, 74))
  await expect(groups(logDir)).rejects.toThrow(CorruptBatchError)
  const onError = vi.fn()
  expect(await groups(logDir, { onError })).not.toEqual([])
  expect(onError).toHaveBeenCalledWith(expect.any(CorruptBatchError))
})

describe('recover', () => {
  test('removes valid records only with acceptLoss, and keeps them in a backup', async () => {
    const dir = copyFixture(DAMAGED)
    const before = dirState(dir)
    await expect(recover(dir)).rejects.toThrow(LossNotAcceptedError)
    expect(dirState(dir)).toEqual(before)
    expect(await recover(dir, { acceptLoss: true })).toMatchObject({
      backup: expect.stringContaining('kafkats-cut-') as unknown,
    })
    expect((await verify(dir)).ok).toBe(true)
  })

  test('continues after a partition of a list that it refuses', async () => {
    const logDir = temporaryDir()
    cpSync(DAMAGED, join(logDir, 'ledger-0'), { recursive: true })
    cpSync(ORDERS, join(logDir, 'orders-0'), { recursive: true })
    await expect(recover(logDir)).rejects.toThrow(LossNotAcceptedError)
    const onError = vi.fn()
    expect(await recover(logDir, { onError })).toMatchObject([
      { error: { code: 'KAFKATS_LOSS_NOT_ACCEPTED' } },
      { logEndOffset: 2000n },
    ])
    expect(onError).toHaveBeenCalledExactlyOnceWith(expect.any(LossNotAcceptedError))
  })

  test('rejects if a log needs another repair', async () => {
    const dir = join(copyFixture('broker-4.1.0'), 'keyed-0')
    rmSync(join(dir, 'partition.metadata'))
    await expect(recover(dir)).rejects.toThrow(/keyed-0 needs another repair: .*reindex/)
  })
})

describe('readRecords', () => {
  test('throws at damage after the records before it, or skips it with a note', async () => {
    const before: RecordJson[] = []
    await expect(all(readRecords(DAMAGED), before)).rejects.toThrow(CorruptBatchError)
    const onNote = vi.fn()
    const rest = await all(readRecords(DAMAGED, { skipDamaged: true, onNote }))
    expect(before.length).toBeGreaterThan(0)
    expect(rest.length).toBeGreaterThan(before.length)
    expect(onNote).toHaveBeenCalledWith(expect.stringContaining('skipped'))
  })

  test('takes the numbers and Dates that `read` of `openLog` takes, as exportRecords does', async () => {
    const dir = join(temporaryDir(), 't-0')
    await using log = await openLog(dir)
    await log.append([0, 1, 2, 3].map((n) => ({ value: 'v', timestamp: 1000 * n })))
    for (const range of [
      { offset: 1, untilOffset: 3 },
      { timestamp: 1000, untilTimestamp: 3000 },
      { timestamp: new Date(1000), untilTimestamp: new Date(3000) },
    ]) {
      for (const records of [readRecords(dir, range), log.read(range)]) {
        const read = await all<{ offset: bigint }>(records)
        expect(read.map(({ offset }) => offset)).toEqual([1n, 2n])
      }
      const output = outputFile('part.csv')
      expect(await exportRecords(dir, { ...range, output, force: true })).toMatchObject({
        records: 2,
      })
    }
  })

  test('closes its files when the loop is left', async () => {
    needLinux()
    const openFiles = (): number => readdirSync('/proc/self/fd').length
    const before = openFiles()
    for await (const { offset } of readRecords(ORDERS)) if (offset === 3n) break
    expect(openFiles()).toBeLessThanOrEqual(before)
  })

  test.each([
    { offset: 3.5 },
    { timestamp: new Date(Number.NaN) },
    { partition: 0 },
    { where: '=' },
    { isolation: 'read-committed' as 'read_committed' },
    { encoding: 'latin1' as 'hex' },
  ])('refuses %o', async (options) => {
    await expect(all(readRecords(ROOT, options))).rejects.toThrow(InvalidArgumentError)
  })
})

test.each([
  [undefined, 'must be an object such as { output }'],
  ['orders.csv', 'must be an object such as { output }'],
  [{}, 'the option output must'],
  [{ output: 7 }, 'the option output must'],
  [{ output: outputFile('orders.csv'), format: 'xlsx' }, 'the option format must'],
])('exportRecords names the option that is wrong, case %#', async (options, text) => {
  const exported = exportRecords(ORDERS, options as never)
  await expect(exported).rejects.toThrow(InvalidArgumentError)
  await expect(exported).rejects.toThrow(text)
})

test('an export that was aborted can be resumed', async () => {
  const output = outputFile('orders.ndjson')
  const stop = new AbortController()
  const options = { output, signal: stop.signal, onProgress: () => stop.abort() }
  await expect(exportRecords(ORDERS, options)).rejects.toThrow('aborted')
  expect(existsSync(output)).toBe(false)
  await exportRecords(ORDERS, { output, resume: true })
  expect(readFileSync(output, 'utf8').trimEnd()).toBe(await printed(Read, ORDERS))
})
