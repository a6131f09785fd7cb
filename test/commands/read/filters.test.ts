import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { COMPRESSION_TYPES, type CompressionType } from '../../../src/records/compression.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const PAYMENTS = [`${FIXTURES}/broker-4.1.0`, '--topic', 'payments']

interface Given {
  readonly key?: string
  readonly value: string | null
  readonly headers?: Readonly<Record<string, string>>
}

/** Appends a batch at each of the times. */
function append(
  dir: string,
  time: bigint,
  records: readonly Given[],
  compressionType: CompressionType = 'none',
): void {
  const log = Log.open(dir, { now: () => time })
  const builder = new BatchBuilder({ compressionType })
  for (const [i, { key, value, headers = {} }] of records.entries()) {
    builder.append(time + BigInt(i), {
      key: key === undefined ? null : Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      headers: Object.entries(headers).map(([name, text]) => ({
        key: Buffer.from(name),
        value: Buffer.from(text),
      })),
    })
  }
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  log.close()
}

const ORDERS: readonly Given[] = [
  { key: 'a', value: '{"id":1,"customer":{"name":"Ada","tags":["x","y"]},"price":9.5}' },
  { key: 'b', value: '{"id":9007199254740993,"customer":{"name":"Bob"},"price":10}' },
  { key: 'a', value: null, headers: { 'trace-id': '0ff', source: 'web' } },
  { value: 'not JSON', headers: { 'trace-id': '' } },
  { key: 'ab', value: '{"a.b":null,"id":"1","customer":null}' },
]

async function offsets(argv: readonly string[]): Promise<string> {
  const run = await runCommand(Read, [...argv, '--template', '%o '])
  const stderr = argv.includes('--where')
    ? 'Note: --where left out values that are not JSON, such as the one at offset 3 of orders-0\n'
    : ''
  expect(run).toMatchObject({ stderr, exitStatus: 0 })
  return run.stdout.trim()
}

describe.each(COMPRESSION_TYPES)('records of a partition with %s', (compressionType) => {
  const dir = join(temporaryDir(), 'orders-0')
  append(dir, 1000n, ORDERS, compressionType)
  test.each([
    [['--key', 'a'], '0 2'],
    [['--key', ''], ''],
    [['--key', '6162', '--key-encoding', 'hex'], '4'],
    [['--key-regex', '^a'], '0 2 4'],
    [['--value-regex', 'Ada|JSON$'], '0 3'],
    [['--value-regex', 'ada|json$', '-i'], '0 3'],
    [['--key', 'AB', '-i'], '4'],
    [['--key', '41', '--key-encoding', 'hex', '-i'], ''],
    [['--header', 'Source=WEB', '-i'], '2'],
    [['--where', 'customer.name IN (ADA) OR customer.name ~ ^b', '-i'], '0 1'],
    [['--tombstones'], '2'],
    [['--header', 'trace-id'], '2 3'],
    [['--header', 'trace-id='], '3'],
    [['--header', 'trace-id', '--header', 'trace-id='], '3'],
    [['--header', 'trace-id=0ff', '--header', 'source=web'], '2'],
    [['--header', 'trace-id=0ff', '--header', 'source=app'], ''],
    [['--where', 'id = 1'], '0 4'],
    [['--where', 'id = 9007199254740993'], '1'],
    [['--where', 'id = 9007199254740992'], ''],
    [['--where', 'customer.name = Ada'], '0'],
    [['--where', 'customer.name = "Ada"'], '0'],
    [['--where', '.customer.tags[1] == y'], '0'],
    [['--where', 'customer.name ~ ^B'], '1'],
    [['--where', 'price >= 9.5', '--where', 'price < 10'], '0'],
    [['--where', 'customer = null'], '4'],
    [['--where', '["a.b"] = null'], '4'],
    [['--where', 'customer.name != Ada'], '1 4'],
    [['--key', 'a', '--last', '1'], '2'],
    [['--key', 'a', '-n', '1'], '0'],
    [['--key', 'a', '--until-offset', '2'], '0'],
    [['--key', 'a', '--until-timestamp', '1002'], '0'],
    [['--producer-id', '7'], ''],
  ])('%j', async (flags, expected) => {
    expect(await offsets([dir, ...flags])).toBe(expected)
  })
})

test('a count is the number of lines, by producer and transaction too', async () => {
  const run = await runCommand(Read, [...PAYMENTS, '--format', 'ndjson'])
  const records = run.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
  const count = async (...flags: string[]): Promise<number> => {
    const { stdout } = await runCommand(Read, [...PAYMENTS, '--count', ...flags])
    return Number(stdout)
  }
  expect(await count()).toBe(records.length)
  const { producerId } = records.find((record) => record['isTransactional'] === true) ?? {}
  expect(await count('--transactional')).toBe(
    records.filter((record) => record['isTransactional'] === true).length,
  )
  expect(await count('--producer-id', String(producerId))).toBe(
    records.filter((record) => record['producerId'] === producerId).length,
  )
  const key = String(records[0]?.['key'])
  expect(await count('--key', key)).toBe(records.filter((record) => record['key'] === key).length)
})

test('batches are those that hold a selected record', async () => {
  const dir = join(temporaryDir(), 'orders-0')
  for (const key of ['a', 'b', 'a']) append(dir, 1000n, [{ key, value: 'v' }])
  const { stdout } = await runCommand(Read, [dir, '--format', 'batches', '--key', 'a'])
  expect(stdout.match(/"baseOffset":\d/g)).toEqual(['"baseOffset":0', '"baseOffset":2'])
  const merged = await runCommand(Read, [dir, dir, '--format', 'batches', '--merge', 'time'])
  expect(merged).toMatchObject({ stdout: '', exitStatus: 2 })
})

describe('several partitions', () => {
  const logDir = temporaryDir()
  append(join(logDir, 'orders-10'), 1000n, [{ value: 'a' }, { value: 'b' }])
  append(join(logDir, 'orders-2'), 1001n, [{ value: 'c' }, { value: 'd' }, { value: 'e' }])
  append(join(logDir, 'other-0'), 1002n, [{ value: 'x' }])

  const values = async (...argv: string[]): Promise<string> => {
    const { stdout } = await runCommand(Read, [logDir, '--template', '%p%s ', ...argv])
    return stdout.trim()
  }

  test('come in the order of their numbers, or in one order', async () => {
    expect(await values('--topic', 'orders')).toBe('2c 2d 2e 10a 10b')
    expect(await values('--topic', 'orders', '--partition', '10')).toBe('10a 10b')
    expect(await values('--topic', 'orders', '--merge', 'time')).toBe('10a 2c 10b 2d 2e')
    expect(await values('--topic', 'orders', '--merge', 'offset')).toBe('2c 10a 2d 10b 2e')
    expect(await values('--topic', 'orders', '--merge', 'time', '-n', '2')).toBe('10a 2c')
    expect(await values('--topic', 'orders', '--merge', 'time', '--last', '3')).toBe('10b 2d 2e')
    const ofValue = ['--value-regex', '[ade]']
    expect(await values('--topic', 'orders', '--merge', 'time', '--last', '2', ...ofValue)).toBe(
      '2d 2e',
    )
    const counted = [logDir, '--topic', 'orders', '--merge', 'time', '--last', '3', '--count']
    expect((await runCommand(Read, counted)).stdout).toBe('3\n')
  })

  test('name their lines', async () => {
    const { stdout } = await runCommand(Read, [logDir, '--merge', 'time', '-n', '2'])
    expect(stdout).toBe(
      'orders-10  0  1970-01-01T00:00:01.000Z  ∅  a\norders-2  0  1970-01-01T00:00:01.001Z  ∅  c\n',
    )
  })

  test('a topic that is not there is refused with those that are', async () => {
    const run = await runCommand(Read, [logDir, '--topic', 'order'])
    expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
    expect(run.stderr).toContain('there are orders, other')
  })

  test('are exported with the same flags', async () => {
    const argv = [logDir, '--merge', 'time', '--value-regex', '[adx]', '--topic', 'orders']
    const { stdout } = await runCommand(Export, [...argv, '--format', 'csv'])
    expect(stdout.split('\n').map((line) => line.split(',').slice(0, 3).join())).toEqual([
      'topic,partition,offset',
      'orders,10,0',
      'orders,2,1',
      '',
    ])
  })
})

test.each([
  [['--where', 'price'], '"price" is not a condition'],
  [['--key-regex', '('], '"(" is not a regular expression'],
  [['--key', 'xyz', '--encoding', 'hex'], '--key is not hex'],
])('%j is refused', async (flags, message) => {
  const run = await runCommand(Read, [`${FIXTURES}/broker-4.1.0/keyed-0`, ...flags])
  expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
  expect(run.stderr).toContain(message)
})
