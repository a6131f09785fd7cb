import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf, numbered } from '../../support/follower.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { newTarget, smallBackup, writtenLog } from '../../support/restore.ts'
import { forbid, rewriteConfigs, withoutAlterConfigs } from '../../support/server/managed.ts'

const VALUES = ['a', 'b', 'c']
const COMPACT = { 'cleanup.policy': 'compact' }
const OFF = { 'retention.ms': '-1' }
const MARKER = 'min.compaction.lag.ms=9223372036854775806'
const WEEK = '604800000'
const MONTH = '2592000000'

function logOf(values: readonly string[]) {
  const log = writtenLog()
  log.batch(Object.fromEntries(values.map((value) => [value, 1])))
  return log.dir
}

describe.each([
  ['a new topic', {}],
  ['an existing topic', { t: {} }],
])('%s', (_, topics) => {
  beforeEach(() => skipUnlessTaken(2))

  test.each(['forbids', 'ignores'])('gets no record if the cluster %s CreateTime', async (how) => {
    const brokerConfig = { 'log.message.timestamp.type': 'LogAppendTime' }
    const target = await newTarget({ topics, brokerConfig })
    if (how === 'forbids') forbid(target.broker, /CreateTime/)
    else rewriteConfigs({ 'message.timestamp.type=CreateTime': null })
    const { exitStatus, stderr } = await target.restore(logOf(VALUES), '--retry-timeout', '1')
    expect(stderr).toContain('LogAppendTime replaces the timestamps')
    expect(stderr).toContain('t' in topics ? '--rename' : 'have the cluster allow')
    expect([exitStatus, await target.values()]).toEqual([1, []])
  })

  test.each([
    [
      /^(segment|flush)\.ms/,
      { 'segment.ms': '5', 'flush.ms': '7', ...COMPACT },
      COMPACT,
      /(ms=\d is left out.*){2}/s,
    ],
    [/compaction.lag/, COMPACT, COMPACT, /Compaction cannot be suspended/],
    [/^retention.ms=-1/, {}, {}, /retention.ms=604800000 deletes the restored/],
    [/^retention.ms=\d/, { 'retention.ms': MONTH }, OFF, /retention.ms=\d+ is left out/],
    [/=compact/, COMPACT, OFF, /cleanup.policy=compact is left out/],
  ])('is restored where %s is forbidden', async (pattern, config, expected, note) => {
    const [dir, target] = [await smallBackup(config), await newTarget({ topics })]
    forbid(target.broker, pattern)
    expect((await target.restore(dir, '--dry-run')).stderr).toMatch(note)
    const { exitStatus, stdout } = await target.restore(dir)
    expect(stdout).not.toContain('kafka-configs.sh')
    expect([exitStatus, await target.values(), await target.configs()]).toEqual([
      0,
      VALUES,
      expected,
    ])
  })

  test.each([
    [{ [MARKER]: '9223372036854' }, COMPACT, COMPACT, /^$/],
    [{ [MARKER]: '1000' }, COMPACT, COMPACT, /Compaction cannot be suspended/],
    [
      { 'retention.ms=-1': MONTH },
      { 'retention.ms': '0' },
      { 'retention.ms': MONTH },
      /cannot be turned off.*own value was 0/s,
    ],
    [{ 'retention.ms=-1': null }, {}, {}, /cannot be turned off.*does not show it/],
    [{ 'cleanup.policy=compact': null }, COMPACT, OFF, /is delete instead of compact/],
  ])('is restored where the cluster stores %j', async (values, config, expected, note) => {
    const [dir, target] = [await smallBackup(config), await newTarget({ topics })]
    rewriteConfigs(values)
    const { exitStatus, stdout, stderr } = await target.restore(
      dir,
      '--json',
      '--retry-timeout',
      '1',
      '--no-groups',
    )
    expect(stderr).toMatch(note)
    expect([exitStatus, await target.values(), await target.configs()]).toEqual([
      0,
      VALUES,
      expected,
    ])
    expect(JSON.parse(stdout)).toHaveProperty('topics.0.config', expected)
    expect(JSON.parse(stdout)).toHaveProperty('topics.0.retention', {})
  })

  test.each([
    ['forbids -1', WEEK, []],
    ['forbids every limit', WEEK, []],
    ['lowers -1', MONTH, []],
    ['lowers --config', MONTH, ['--config', 'retention.ms=-1']],
    ['cannot change configs', WEEK, []],
  ])('gets no record that retention would delete if the cluster %s', async (how, limit, flags) => {
    const [dir, target] = [logOf(VALUES), await newTarget({ topics })]
    if (how.startsWith('lowers')) rewriteConfigs({ 'retention.ms=-1': MONTH })
    else forbid(target.broker, how === 'forbids -1' ? /^retention.ms=-1/ : /^retention.ms/)
    if (how === 'cannot change configs') withoutAlterConfigs(target.broker)
    const { exitStatus, stderr } = await target.restore(dir, '--retry-timeout', '1', ...flags)
    expect([exitStatus, await target.values()]).toEqual([1, []])
    expect(stderr).toContain(`retention.ms=${limit} would delete the oldest records of t at once`)
    const hinted = /--config retention.ms=\d+(?= restores them anyway)/.exec(stderr)?.[0] ?? ''
    const meant = await target.restore(dir, '--retry-timeout', '1', ...hinted.split(' '))
    expect([meant.exitStatus, await target.values()], meant.stderr).toEqual([0, VALUES])
  })

  test('gets no record that retention.bytes would delete, unless --config has that limit', async () => {
    const target = await newTarget({ topics, brokerConfig: { 'log.retention.bytes': '1000' } })
    forbid(target.broker, /^retention.bytes/)
    const large = ['a', 'b'].map((letter) => letter.repeat(600))
    const { exitStatus, stderr } = await target.restore(logOf(large))
    expect([exitStatus, await target.values()]).toEqual([1, []])
    expect(stderr).toContain('retention.bytes=1000 would delete the oldest records of t')
    expect((await target.restore(logOf(large.slice(1)), '--dry-run')).exitStatus).toBe(0)
    const meant = await target.restore(logOf(large), '--config', 'retention.bytes=1000')
    expect([meant.exitStatus, await target.values()], meant.stderr).toEqual([0, large])
  })

  test('is restored where configs cannot be changed', async () => {
    const [dir, target] = [await smallBackup(COMPACT), await newTarget({ topics })]
    withoutAlterConfigs(target.broker)
    expect([(await target.restore(dir)).exitStatus, await target.values()]).toEqual([0, VALUES])
    expect(await target.configs()).toEqual('t' in topics ? {} : COMPACT)
  })

  test('loses no config to a time-out, and none of --config to a policy', async () => {
    const [dir, target] = [await smallBackup({ 'flush.ms': '7' }), await newTarget({ topics })]
    const failing = forbid(target.broker, /^flush/, 'REQUEST_TIMED_OUT')
    expect((await target.restore(dir, '--retry-timeout', '0')).exitStatus).toBe(1)
    failing.remove()
    forbid(target.broker, /^retention.ms=(-1|5)$/)
    expect((await target.restore(dir, '--config', 'retention.ms=5')).exitStatus).toBe(1)
    expect((await target.restore(dir, '--config', `retention.ms=${MONTH}`)).exitStatus).toBe(0)
    expect(await target.configs()).toEqual({ 'flush.ms': '7', 'retention.ms': MONTH })
  })
})

test('records without a key are kept from retention where the policy is fixed', async () => {
  const [dir, target] = [logOf(VALUES), await newTarget({ topics: { t: { config: COMPACT } } })]
  const policy = forbid(target.broker, /^cleanup/, 'INVALID_REQUEST', ['IncrementalAlterConfigs'])
  const meant = await target.restore(dir, '--config', 'cleanup.policy=compact')
  expect(meant.stderr).toContain('rejects the records without a key')
  expect([await target.values(), await target.configs()]).toEqual([[], COMPACT])
  const flags = ['--rename', 't=u', '--config', 'cleanup.policy=compact']
  expect((await target.restore(dir, ...flags)).stderr).toContain('is delete instead of compact')
  expect([await target.values('u'), await target.configs('u')]).toEqual([
    VALUES,
    { 'cleanup.policy': 'delete', ...OFF },
  ])
  policy.remove()
  await target.restore(dir, ...flags)
  expect(await target.configs('u')).toEqual(COMPACT)
})

test.each([
  [/^max.message.bytes/, numbered(5, 'v', 1000)],
  [/^max.message.bytes=\d{5}/, numbered(1, 'v', 5000)],
])('a large batch arrives where %s is forbidden', async (pattern, values) => {
  const target = await newTarget({ brokerConfig: { 'message.max.bytes': '3000' } })
  forbid(target.broker, pattern)
  expect((await target.restore(logOf(values))).exitStatus).toBe(0)
  expect([await target.values(), await target.configs()]).toEqual([values, OFF])
})

test('the rest is sent uncompressed when the cluster refuses a codec', async () => {
  const [log, dir] = [writtenLog(), temporaryDir()]
  const [target, long] = [await newTarget({ dir }), 'b'.repeat(500)]
  log.batch({ a: 1 })
  log.batch({ [long]: 2 }, { compressionType: 'gzip' })
  log.batch({ c: 3 })
  let calls = 0
  target.broker.intercept('Produce', () =>
    ++calls === 2 ? { error: 'UNSUPPORTED_COMPRESSION_TYPE' } : 'pass',
  )
  expect((await target.restore(log.dir)).stderr).toContain('without compression')
  expect(await target.values()).toEqual(['a', long, 'c'])
  expect(readFileSync(join(dir, 't-0/00000000000000000000.log'), 'latin1')).toContain(long)
})

test('records that the cluster deletes before the comparison fail the restore', async () => {
  const [dir, target] = [await smallBackup(), await newTarget()]
  const hook = target.broker.intercept('ListOffsets', async () => {
    if ((await target.broker.records('t')).length === 0) return
    hook.remove()
    await target.purge('1')
  })
  const { exitStatus, output } = await target.restore(dir)
  expect(output).toContain('has already deleted 1 of the restored records')
  expect(output).not.toContain('equal those')
  expect([exitStatus, await target.offsets()]).toEqual([1, ['g 1']])
})

test('topics are left out, and the others spare the quota of partitions', async () => {
  const dir = temporaryDir()
  const wide = { partitions: 6, config: COMPACT }
  const source = await newTarget({
    dir,
    topics: { a: wide, b: wide, __canary: {}, _x: {}, _y: {} },
  })
  await source.broker.close()
  const target = await newTarget({ topics: { __canary: { partitions: 2 } } })
  const hint = /--exclude-topic \w+/.exec((await target.restore(dir)).stderr)?.[0].split(' ') ?? []
  for (const wrong of ['_', '_.', '(', '.*'])
    expect((await target.restore(dir, ...hint, '--exclude-topic', wrong)).exitStatus).toBe(2)
  let validated = 0
  target.broker.intercept('CreateTopics', ({ body }) => {
    if (body.validateOnly) validated += body.topics[0]?.numPartitions ?? 0
  })
  expect((await target.restore(dir, ...hint, '--exclude-topic', '_.{1}')).exitStatus).toBe(0)
  expect((await (await adminOf(target.bootstrap)).listTopics()).sort()).toEqual([
    '__canary',
    'a',
    'b',
  ])
  expect(validated).toBe(8)
})
