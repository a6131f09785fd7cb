import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Read from '../../../src/commands/read.ts'
import { ThroughputLimit } from '../../../src/operations/append/throughput.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { interruptAfter, runHint } from '../../support/interrupted-copy.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { newTarget, recordsIn, writtenLog } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, SchemaLog } from '../../support/schema-log.ts'
import { succeeds } from '../../support/succeeds.ts'

const START = Date.now() - 3_600_000
const DLQ = ['--from-topic', 'dlq']
/** With this note a partition has more than a reader takes at once. */
const LONG = 'x'.repeat(20_000)
const REPLAY = [...DLQ, '--topic', 'orders']

/** A key stays in one partition, which is not that of its hash. Records with a note have many keys. */
function failedOrders(count: number, partitions: number, note = '') {
  return Array.from({ length: count }, (_, id) => ({
    partition: id % partitions,
    key: `k${id % (note === '' ? 2 * partitions : count / 2)}`,
    value: JSON.stringify({ id, note, error: { code: id % 5 === 0 ? 7 : 5 } }),
    headers: { attempt: String(id), empty: null },
    timestamp: START + id,
  }))
}

/** A source `dlq` and a destination `orders`, in a cluster or in the directory that it has left. */
async function prepare(kind: string, { count = 30, partitions = 3, note = '' } = {}) {
  const dir = temporaryDir()
  const target = await newTarget({
    dir,
    topics: { dlq: { partitions }, orders: { partitions: 2 } },
  })
  const orders = failedOrders(count, partitions, note)
  for (let at = 0; at < count; at += 30) await target.broker.seed('dlq', orders.slice(at, at + 30))
  if (kind === 'a directory') await target.broker.close()
  const where = kind === 'a directory' ? [dir] : target.flags
  const paths = kind === 'a cluster' ? where : [dir, ...where]
  const records = async (topic: string, ...flags: string[]) =>
    (
      await runCommand(Read, [...where, '--topic', topic, ...flags, '--template', '%k %T %h %s\\n'])
    ).stdout
      .split('\n')
      .slice(0, -1)
  return {
    ...target,
    dir,
    records,
    copy: (...flags: string[]) => runCommand(Copy, [...paths, ...flags]),
  }
}

/** The order of different keys does not count. */
const byKey = (lines: readonly string[]) =>
  lines.toSorted((a, b) => (a.split(' ')[0] ?? '').localeCompare(b.split(' ')[0] ?? ''))

const CHOICES = [
  [],
  ['--where', 'error.code = 5'],
  ['--where', 'error.code = 7', '--value-decoder', 'json'],
  ['--key', 'K1', '--key', 'k2', '-i'],
  ['--key', '6b31', '--key-encoding', 'hex'],
  ['--offset', '2', '--until-offset', '7'],
  ['--timestamp', String(START + 4), '--until-timestamp', String(START + 20)],
  ['--last', '3', '--where', 'error.code = 5'],
  ['--max-records', '4'],
  ['--max-messages', '11'],
  ['--latest-per-key', '--where', 'error.code = 5'],
].map((flags) => [flags.join(' '), flags] as const)

/** `read` takes the first records of all partitions only in a merge, and it prints keys in their encoding. */
function asRead(flags: readonly string[]): readonly string[] {
  if (flags.includes('--key-encoding')) return ['--key', 'k1']
  return flags.includes('--max-messages') ? [...flags, '--merge', 'time'] : flags
}

describe.each(['a cluster', 'a directory', 'the directory of a running broker'])(
  'in %s',
  (kind) => {
    beforeEach(() => skipUnlessTaken(3))

    test.each(CHOICES)('"%s" is counted, interrupted and continued', async (_, flags) => {
      const { copy, records } = await prepare(kind)
      const wanted = await records('dlq', ...asRead(flags))
      const dry = await copy(...REPLAY, ...flags, '--dry-run', '--throughput', '0.001')
      expect(dry).toMatchObject({
        exitStatus: 0,
        output: `${wanted.length} records would be sent\n`,
      })
      expect(await records('orders')).toEqual([])

      interruptAfter(2)
      const first = await copy(...REPLAY, ...flags, '--throughput', '1e9')
      // A directory gets all records or none, so the same command follows there.
      const kept = kind === 'a directory' ? 0 : 2
      expect([first.exitStatus, (await records('orders')).length]).toEqual([130, kept])
      const second = await (kept === 0 ? copy(...REPLAY, ...flags) : runHint(first))
      expect(second).toMatchObject({ exitStatus: 0, stderr: '' })
      expect(byKey(await records('orders'))).toEqual(byKey(wanted))
    })

    test.each([[[]], [['--latest-per-key']]])(
      'more partitions than stay open are read with %j',
      async (flags) => {
        const { copy, records } = await prepare(kind, { count: 300, partitions: 10, note: LONG })
        expect(await copy(...REPLAY, ...flags)).toMatchObject({ exitStatus: 0, stderr: '' })
        expect(byKey(await records('orders')).join()).toBe(
          byKey(await records('dlq', ...flags)).join(),
        )
      },
    )

    test.each([
      [[]],
      [['--throughput', '1e9']],
      [['--value-decoder', 'json', '--where', 'id >= 0']],
    ])('a fresh replay has new times and fewer headers, with %j', async (flags) => {
      const { copy, records } = await prepare(kind)
      const now = String(START + 5000)
      const fresh = ['--new-timestamps', '--now', now, '--drop-header', 'att.*']
      const old = ['--header', 'attempt', '--until-timestamp', String(START + 20)]
      const run = await copy(...REPLAY, ...fresh, ...old, ...flags)
      expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
      const wanted = (await records('dlq', ...old)).map((line) =>
        line.replace(/ \d+ attempt=\d+,/, ` ${now} `),
      )
      expect(byKey(await records('orders'))).toEqual(byKey(wanted))
    })

    test('a list of offsets chooses partitions', async () => {
      const { copy, records } = await prepare(kind)
      await copy(...REPLAY, '--offset', '2:earliest, 0:9', '--until-offset', '2:1')
      expect(byKey(await records('orders')).map((line) => /"id":(\d+)/.exec(line)?.[1])).toEqual([
        '2',
        '27',
      ])
      expect(await copy(...REPLAY, '--offset', '3:0')).toMatchObject({ exitStatus: 2 })
    })
  },
)

describe.each(['a cluster', 'a directory'])('a topic of %s', (kind) => {
  test('is replayed into itself once, and its records keep their partitions', async () => {
    const { copy, records } = await prepare(kind, { count: 300, note: LONG })
    const before = await records('dlq', '--partition', '1')
    expect(await copy(...DLQ, '--topic', 'dlq')).toMatchObject({ exitStatus: 0, stderr: '' })
    expect((await records('dlq', '--partition', '1')).join()).toBe([...before, ...before].join())
  })

  test.runIf(kind === 'a cluster')('is continued into itself up to its first end', async () => {
    const { copy, records } = await prepare(kind)
    const before = await records('dlq', '--partition', '0')
    interruptAfter(4)
    const first = await copy(...DLQ, '--topic', 'dlq', '--throughput', '1e9', '--json')
    expect(first.stderr).toContain('  dlq-0: sent below offset 4 (4 records)\n')
    expect(JSON.parse(first.stdout)).toMatchObject({
      sent: [4, 0, 0].map((nextOffset, at) => ({ partition: `dlq-${at}`, nextOffset })),
    })
    interruptAfter(5)
    expect((await runHint(await runHint(first))).exitStatus).toBe(0)
    expect(await records('dlq', '--partition', '0')).toEqual([...before, ...before])
  })

  test('is not created by a dry run or before a refusal', async () => {
    const { dir, flags } = await prepare(kind)
    const logDir = kind === 'a cluster' ? dir : temporaryDir()
    const copy = (...more: string[]) =>
      runCommand(Copy, [...(logDir === dir ? flags : [dir, logDir]), ...more])
    const creating = [...DLQ, '--topic', 'new', '--partitions', '2']
    expect((await copy(...creating, '--dry-run')).stdout).toBe('30 records would be sent\n')
    for (const dry of [[], ['--dry-run']]) {
      expect((await copy(...creating, ...dry, '--where', 'eror.code != 5')).exitStatus).toBe(2)
      expect((await copy(...creating, ...dry, '--partitioner', 'exported')).exitStatus).toBe(1)
      expect((await copy(...creating, ...dry, '--config', 'max.message.bytes=70')).exitStatus).toBe(
        1,
      )
    }
    expect(readdirSync(logDir).filter((name) => name.startsWith('new-'))).toEqual([])
  })
})

test('--partitions creates a missing topic with the compaction of its source, and changes no other', async () => {
  const target = await newTarget({
    topics: { dlq: { partitions: 3, config: { 'cleanup.policy': 'compact' } } },
    brokerConfig: { 'auto.create.topics.enable': 'false' },
  })
  await target.broker.seed('dlq', failedOrders(30, 3))
  const copy = (partitions: string) =>
    runCommand(Copy, [...target.flags, ...REPLAY, '--partitions', partitions])
  expect((await copy('5')).stdout).toMatch(/^orders-4: /m)
  expect(await target.configs('orders')).toEqual({ 'cleanup.policy': 'compact' })
  expect((await copy('6')).exitStatus).toBe(2)
  expect(await target.values('orders')).toHaveLength(30)
  expect((await copy('5')).exitStatus).toBe(0)
})

test('after a refusal, it goes on at the first record that was not acknowledged', async () => {
  const { broker, copy, records } = await prepare('a cluster')
  let requests = 0
  const hook = broker.intercept('Produce', ({ body }) => {
    const [topic] = body.topicData
    return topic?.name === 'orders' && ++requests > 7
      ? { error: 'TOPIC_AUTHORIZATION_FAILED' }
      : 'pass'
  })
  const take = vi.spyOn(ThroughputLimit.prototype, 'take').mockResolvedValue(1)
  onTestFinished(() => take.mockRestore())
  const first = await copy(...REPLAY, '--throughput', '1', '--timestamp', '-2h')
  expect([first.exitStatus, (await records('orders')).length]).toEqual([1, 7])
  expect(first.stderr).toMatch(
    /--timestamp \d{4}-\S+ --offset 0:3,1:2,2:2 --until-offset 0:10,1:10,2:10$/m,
  )
  hook.remove()
  await runHint(first)
  expect(byKey(await records('orders'))).toEqual(byKey(await records('dlq')))
})

test.each([
  [3, []],
  [1, ['--partition', '0']],
])(
  'a copy that has begun in an empty topic of %d partitions goes on, with %j',
  async (partitions, flags) => {
    const { dir, records } = await prepare('a directory', { partitions })
    const target = await newTarget({ topics: { dlq: { partitions } } })
    interruptAfter(2)
    const argv = [dir, ...target.flags, '--topic', 'dlq', '--throughput', '1e9', ...flags]
    expect((await runHint(await runCommand(Copy, argv))).exitStatus).toBe(0)
    expect(await target.values('dlq')).toHaveLength((await records('dlq')).length)
  },
)

test.each([[[]], [['--header-decoder', 'h=string']], [['--timestamp', '0']]])(
  'a decoder serves the filter, and the bytes stay, with %j',
  async (flags) => {
    const log = new SchemaLog('avro', avroRecord({ id: 'int', note: 'string' }))
    const lines = Array.from({ length: 5000 }, (_, id) => `{"id":${id},"note":"${'x'.repeat(99)}"}`)
    // The table of a window declines so large a time.
    const time = flags.includes('--timestamp')
      ? ['--timestamp', String(2n ** 60n), '--now', String(2n ** 60n)]
      : []
    expect((await log.append(lines.join('\n'), '--header', 'h=1', ...time)).exitStatus).toBe(0)
    const to = temporaryDir()
    const choice = [...log.decoding, ...flags, '--where', 'id < 2 OR id > 4000', ...time.slice(2)]
    await succeeds(Copy, log.dir, to, '--topic', 't', '--partitions', '1', ...choice)
    const stored = async (dir: string) =>
      (await recordsIn(dir, '--encoding', 'hex')).map(({ value, headers }) => ({ value, headers }))
    const all = await stored(log.dir)
    expect(await stored(join(to, 't-0'))).toEqual([...all.slice(0, 2), ...all.slice(4001)])
  },
)

describe.each(['a cluster', 'the directory of a running broker'])('--partition from %s', (kind) => {
  beforeEach(() => skipUnlessTaken(2))

  test.each(['--offset 2 -n 1', '--until-offset 1', '--last 1', '-n 1'])(
    'is refused beside %s, and the hint sends what read shows',
    async (range) => {
      const { copy, records } = await prepare(kind)
      const flags = range.split(' ')
      const refused = await copy(...REPLAY, '--partition', '1', ...flags)
      expect([refused.exitStatus, await records('orders')]).toEqual([2, []])
      const [, list = ''] = /"--offset\s+(\S+)"/.exec(refused.stderr) ?? []
      const others = flags[0] === '--offset' ? flags.slice(2) : flags
      expect((await copy(...REPLAY, '--offset', list, ...others)).exitStatus).toBe(0)
      const selected = await records('dlq', '--partition', '1', ...flags)
      expect([selected.length, await records('orders')]).toEqual([1, selected])
    },
  )

  test.each([
    [3, '--offset earliest', 30],
    [3, '--offset 0:2,2:2 -n 1', 2],
    [1, '--offset 2 -n 1', 1],
  ])('takes of %d partitions with %s', async (partitions, range, count) => {
    const { copy, records } = await prepare(kind, { partitions })
    await copy(...REPLAY, '--partition', '1', ...range.split(' '))
    expect(await records('orders', '--partition', '1')).toHaveLength(count)
  })
})

describe('--drop-header', () => {
  const NAMES = ['trace.id', 'trace-id', 'dlt-topic', 'größe', 'dlt-topic', 'a+b', 'x-dlt-topic']
  const namesAfter = async (...texts: string[]) => {
    const logDir = temporaryDir()
    const headers = NAMES.flatMap((name, at) => ['--header', at % 2 ? name : `${name}=${name}`])
    await succeeds(Append, join(logDir, 't-0'), '--value', 'x', '--value', 'y', ...headers)
    const flags = texts.flatMap((text) => ['--drop-header', text])
    const to = ['--topic', 'u', '--partitions', '1']
    const run = await runCommand(Copy, [join(logDir, 't-0'), logDir, ...to, ...flags])
    if (run.exitStatus !== 0) return { ...run, isCreated: existsSync(join(logDir, 'u-0')) }
    const { stdout } = await runCommand(Read, [join(logDir, 'u-0'), '--template', '%h\\n'])
    const [first = '', second] = stdout.split('\n')
    expect(second).toBe(first)
    return first.match(/[^,=]+(?==)/g) ?? []
  }

  test.each([
    [['trace.id'], ['trace.id']],
    [['dlt-.*'], ['dlt-topic']],
    [
      ['größe', 'a+b', 'absent'],
      ['größe', 'a+b'],
    ],
    [['.*'], NAMES],
  ])('%j leaves out only %j', async (texts, dropped) => {
    expect(await namesAfter(...texts)).toEqual(NAMES.filter((name) => !dropped.includes(name)))
  })

  test('refuses the wildcard of a shell that would keep a header', async () => {
    expect(await namesAfter('dlt-*')).toMatchObject({
      exitStatus: 2,
      stderr: expect.stringContaining("'dlt-.*'") as string,
      isCreated: false,
    })
  })
})

test('--new-timestamps lets old records into a topic that would delete them', async () => {
  const config = { 'retention.ms': '60000' }
  const target = await newTarget({ topics: { dlq: { partitions: 3 }, orders: { config } } })
  await target.broker.seed('dlq', failedOrders(6, 3))
  const copy = (...flags: string[]) => runCommand(Copy, [...target.flags, ...REPLAY, ...flags])
  expect((await copy()).exitStatus).toBe(2)
  expect(await copy('--new-timestamps')).toMatchObject({ exitStatus: 0, stderr: '' })
  expect(await target.values('orders')).toHaveLength(6)
  expect(await target.configs('orders')).toEqual(config)
})

test('only committed records are replayed, unless --isolation says otherwise', async () => {
  const log = writtenLog()
  log.batch({ committed: START }, { producerId: 1n })
  log.batch({ aborted: START }, { producerId: 2n })
  log.marker(1n, 'COMMIT', START)
  log.marker(2n, 'ABORT', START)
  const target = await newTarget()
  const copy = (topic: string, ...flags: string[]) =>
    succeeds(Copy, log.dir, ...target.flags, '--topic', topic, ...flags)
  expect(await copy('a')).toContain('left out 1 record of an aborted or open transaction')
  await copy('b', '--isolation', 'read_uncommitted')
  expect([await target.values('a'), await target.values('b')]).toEqual([
    ['committed'],
    ['committed', 'aborted'],
  ])
})

test.each([
  '--from-topic t',
  '--where a=1',
  '--offset 1',
  '--throughput 5',
  '--dry-run',
  '--new-timestamps',
  '--drop-header a',
  '--topic u --drop-header (',
  '--topic u --drop-header=',
  '--topic u --value-decoder json',
  '--topic u --encoding hex',
  '--topic u --ignore-case',
  '--topic u --offset 0:0,0:1',
  '--topic u --offset 0:0,1',
  '--topic u --offset 0 --last 1',
  '--topic u --max-records 0:x',
])('%s is refused', async (flags) => {
  const logDir = temporaryDir()
  await succeeds(Append, join(logDir, 't-0'), '--value', 'x')
  const creating = flags.startsWith('--topic') ? ['--partitions', '1'] : []
  const run = await runCommand(Copy, [
    join(logDir, 't-0'),
    join(logDir, 'to'),
    ...flags.split(' '),
    ...creating,
  ])
  expect([run.exitStatus, existsSync(join(logDir, 'to'))]).toEqual([2, false])
})
