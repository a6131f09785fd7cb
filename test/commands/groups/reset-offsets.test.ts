import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import Groups from '../../../src/commands/groups.ts'
import Verify from '../../../src/commands/verify.ts'
import { coordinatorPartition } from '../../../src/kafka/internal-topics/coordinator-partition.ts'
import { GroupReplay } from '../../../src/kafka/internal-topics/groups/replay.ts'
import { commitOffsets } from '../../../src/operations/groups/commit-offsets.ts'
import { offsetsCsv, readOffsetsFile } from '../../../src/operations/groups/offsets-file.ts'
import { resetOffsets } from '../../../src/operations/groups/reset-offsets.ts'
import { livePartitions } from '../../../src/sources/locate/cluster/nodes.ts'
import { Log, logFileName, PartitionWriter } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { sourceAt } from '../../support/dirs/on-disk.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode, unpackedFixture } from '../../support/dirs/unpacked.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { MAX_TIMESTAMP_POSITION } from '../../../src/records/layout.ts'

interface Committed {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

function reset(dirs: readonly string[], ...flags: string[]): Promise<CommandRun> {
  const group =
    flags.includes('--group') || flags.includes('--all-groups') ? [] : ['--group', 'billing']
  return runCommand(Groups, [...dirs, ...group, '--reset-offsets', ...flags])
}

const byName = (offsets: readonly Committed[]): Record<string, number> =>
  Object.fromEntries(
    offsets.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]),
  )

async function planned(
  dirs: readonly string[],
  ...flags: string[]
): Promise<Record<string, number>> {
  const { stdout } = await reset(dirs, ...flags, '--json')
  expect(stdout).toContain('"executed": false')
  return byName((JSON.parse(stdout) as { offsets: Committed[] }).offsets)
}

async function committed(dirs: readonly string[], group: string): Promise<Record<string, number>> {
  const { stdout } = await runCommand(Groups, [...dirs, '--group', group, '--json'])
  return byName((JSON.parse(stdout) as { offsets: Committed[] }[])[0]?.offsets ?? [])
}

function fileWith(content: string | Buffer): string {
  const path = join(temporaryDir(), 'offsets.csv')
  writeFileSync(path, content)
  return path
}

const groupFlags = (ids: readonly string[]): string[] => ids.flatMap((id) => ['--group', id])

describe('the plan', () => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirState(logDir)

  // The log has offsets 137 to 399.
  it.each<readonly [readonly string[], number]>([
    [['--to-earliest'], 137],
    [['--to-latest'], 400],
    [['--to-current'], 400],
    [['--to-offset', '200'], 200],
    [['--to-offset', '5'], 137],
    [['--to-offset', '9999', '--dry-run'], 400],
    [['--to-datetime', '1970-01-02T00:00:00.000'], 137],
    [['--to-datetime', '2100-01-01T00:00:00.000+02:00'], 400],
  ])('for %j is offset %i, and changes nothing', async (flags, offset) => {
    expect(await planned([logDir], '--topic', 'trimmed', ...flags)).toEqual({ 'trimmed-0': offset })
    expect(dirState(logDir)).toEqual(before)
  })

  it('finds the first record of a time', async () => {
    // A record every 250 ms.
    const flags = ['--topic', 'orders-none', '--to-datetime', '2026-01-01T00:00:10.001']
    expect(await planned([logDir], ...flags)).toEqual({ 'orders-none-0': 41 })
  })

  it('is refused if the first record of a time may lie in a damaged batch', async () => {
    const damaged = copyFixture('broker-4.1.0')
    const path = join(damaged, 'orders-none-0', logFileName(0n))
    const bytes = readFileSync(path)
    const batch = [...batchesIn(bytes)].find(({ lastOffset }) => lastOffset >= 41n)
    bytes.writeBigInt64BE(0n, (batch?.place.position ?? 0) + MAX_TIMESTAMP_POSITION)
    writeFileSync(path, bytes)
    const flags = ['--topic', 'orders-none', '--to-datetime', '2026-01-01T00:00:10.001']
    expect((await reset([damaged], ...flags)).exitStatus).toBe(3)
  })

  it.each([
    ['P1D', 40],
    ['PT24H', 40],
    ['pt23h59m59,5s', 42],
    ['P1DT5S', 20],
    ['P99999D', 0],
  ])('goes back by %s to offset %i', async (duration, offset) => {
    const flags = ['--by-duration', duration, '--now', '2026-01-02T00:00:10Z']
    expect(await planned([logDir], '--topic', 'orders-none', ...flags)).toEqual({
      'orders-none-0': offset,
    })
  })

  it('is a table, and says what it has moved into the log', async () => {
    const { stdout, stderr } = await reset([logDir], '--topic', 'trimmed', '--to-offset', '5')
    expect(stdout).toMatch(/billing +trimmed +0 +none +137\n\nNothing was changed\. --execute/)
    expect(stderr).toContain('trimmed-0 starts at offset 137, which is taken in place of 5')
  })

  it.each<readonly [readonly string[], string]>([
    [['--to-latest'], 'with --topic or --all-topics'],
    [['--topic', 'keyed'], 'give one of'],
    [['--topic', 'keyed', '--to-latest', '--to-earliest'], 'give one of'],
    [['--from-file', 'a.csv', '--to-current'], 'give one of'],
    [['--from-file', 'a.csv', '--topic', 'keyed'], 'takes the partitions from the file'],
    [['--all-topics', '--by-duration', 'P1M'], 'is not a duration'],
    [['--all-topics', '--by-duration', 'PT-1H'], 'is not a duration'],
    [['--all-groups', '--topic', 'keyed', '--shift-by', '-1'], 'shifted for billing-kip848'],
    [['--topic', 'nothing', '--to-latest'], 'there is no topic nothing'],
    [['--topic', 'keyed:4', '--to-latest'], 'has no partition 4'],
    [['--topic', 'keyed:', '--to-latest'], 'names no partitions'],
    [['--topic', 'trimmed', '--shift-by', '1'], 'the group has no offset there'],
    [['--group', 'new', '--all-topics', '--to-latest'], 'has no committed offsets'],
  ])('is refused for %j', async (flags, words) => {
    const { stderr, exitStatus } = await reset([logDir], ...flags, '--execute')
    expect(stderr).toContain(words)
    expect(exitStatus).toBe(2)
    expect(dirState(logDir)).toEqual(before)
  })

  it('knows the true start of a tiered topic, and looks up no time there', async () => {
    const dirs = [join(unpackedFixture('tiered/aiven-plain'), 'aiven-plain/broker-1')]
    expect(await planned(dirs, '--all-topics', '--to-earliest')).toEqual({
      'orders-0': 0,
      'trimmed-0': 170,
    })
    expect((await reset(dirs, '--all-topics', '--to-datetime', '-1h')).stderr).toContain(
      'remote storage',
    )
  })
})

describe('--execute', () => {
  it('commits the offsets of each group in its own partition, on whichever disk', async () => {
    const { first, second } = jbodNode()
    const dirs = [first, second]
    const groups = ['--group', 'billing', '--group', 'shipping']
    const shifted = await reset(
      dirs,
      ...groups,
      '--topic',
      'orders:0,3',
      '--shift-by',
      '-2',
      '--execute',
    )
    expect(shifted).toMatchObject({ exitStatus: 0, stderr: '' })
    for (const group of ['billing', 'shipping']) {
      expect(await committed(dirs, group)).toEqual({
        'orders-0': 1,
        'orders-1': 3,
        'orders-2': 3,
        'orders-3': 1,
      })
    }
    await reset(dirs, '--group', 'new', '--topic', 'prices', '--to-latest', '--execute')
    expect(await committed(dirs, 'new')).toEqual({ 'prices-0': 10, 'prices-1': 10 })
    expect((await runCommand(Verify, [...dirs, '--deep', '--fail-on', 'warning'])).exitStatus).toBe(
      0,
    )
  })

  it('is refused where the group or a log is on a disk that was not named', async () => {
    const { top, first, second } = jbodNode()
    const before = dirState(top)
    const flags = ['--all-topics', '--to-earliest', '--execute']
    expect((await reset([first], ...flags)).stderr).toMatch(
      /is kept in __consumer_offsets-1, which is in/,
    )
    expect((await reset([second], ...flags)).stderr).toMatch(
      /orders-0 is in .* its offsets are not known/,
    )
    expect(dirState(top)).toEqual(before)
    rmSync(join(first, '__cluster_metadata-0'), { recursive: true })
    expect((await reset([first, second], ...flags)).stderr).toContain('there is no metadata log')
  })

  it("is refused where the group's partition has other replicas", () => {
    const logDir = copyFixture('broker-4.1.0')
    const { logDirs, node } = sourceAt([logDir]).node()
    const partitions = node.topic('__consumer_offsets')?.partitions
    const home = coordinatorPartition('billing', partitions?.size ?? 1)
    const state = partitions?.get(home)
    if (state !== undefined) partitions?.set(home, { ...state, replicas: [1, 2, 3] })
    const before = dirState(logDir)
    const request = { groupIds: ['billing'], scope: 'committed', goal: { kind: 'latest' } } as const
    expect(() =>
      resetOffsets(
        { logDirs, node },
        { ...request, execute: true, brokerIsStopped: false, now: 0n },
      ),
    ).toThrow(
      'has replicas on brokers 1, 2 and 3: offsets that are written to one replica are truncated',
    )
    expect(dirState(logDir)).toEqual(before)
  })

  it('is refused beside a running broker', async () => {
    const dir = copyFixture('broker-4.1.0')
    await served({ dir, brokerConfig: { 'log.retention.ms': '-1' } })
    const { stdout, exitStatus } = await reset(
      [dir],
      '--all-topics',
      '--to-latest',
      '--execute',
      '--json',
    )
    expect(stdout).toContain('KAFKATS_PARTITION_LOCKED')
    expect(exitStatus).toBe(1)
  })
})

const SAVE_ALL = ['--all-groups', '--all-topics', '--to-current', '--export']

describe('--all-groups', () => {
  const request = {
    groupIds: 'all',
    scope: 'committed',
    goal: { kind: 'earliest' },
    execute: true,
    brokerIsStopped: false,
    now: 0n,
  } as const

  it('leaves out a share group, and needs no log for --to-current', async () => {
    const { stdout, stderr } = await reset([copyFixture('share-groups')], ...SAVE_ALL)
    expect(stdout).toMatchInlineSnapshot(`
      "g-848,t-none,0,400
      g-848-open,t-gzip,0,400
      g-848-re2j,t-gzip,0,400
      g-848-re2j,t-lz4,0,400
      g-classic,t-none,0,400
      g-classic2,t-txn,0,118
      g-classic2,t-txn,1,122
      g-simple,t-gzip,0,123
      g-txn,t-none,0,77
      "
    `)
    expect(stderr).toContain('the share group g-share is left out')
  })

  it('gives way to --group, and says so', async () => {
    const { stdout, stderr } = await reset(
      [copyFixture('share-groups')],
      ...SAVE_ALL,
      '--group',
      'g-txn',
    )
    expect(stdout).toBe('t-none,0,77\n')
    expect(stderr).toContain('--group overrides --all-groups')
  })

  it('leaves out deleted partitions, and a group that has no others', () => {
    const named = sourceAt([copyFixture('broker-4.1.0')]).node()
    named.node.topic('payments')?.partitions.clear()
    const { offsets, notes } = resetOffsets(named, request)
    expect(new Set(offsets.map(({ topic }) => topic))).toEqual(new Set(['keyed', 'orders-none']))
    expect(notes).toEqual([
      'the offsets of the group billing in partitions that no longer exist are left out: payments-0',
      'the group txgroup has no committed offsets to reset, and is left out',
    ])
  })

  it('leaves out the groups of other brokers', () => {
    const { first, second } = jbodNode()
    rmSync(join(second, '__consumer_offsets-1'), { recursive: true })
    const named = sourceAt([first, second]).node()
    Object.assign(named.node.topic('__consumer_offsets')?.partitions.get(1) ?? {}, {
      replicas: [7],
    })
    const { offsets, notes } = resetOffsets(named, request)
    expect([...new Set(offsets.map(({ groupId }) => groupId))]).toEqual(['b', 'shipping'])
    expect(notes[0]).toContain(
      '__consumer_offsets-1 is on other brokers; the groups kept there are left out',
    )
  })

  it('is refused if a disk was not named, or a partition has other replicas', () => {
    const { top, first, second } = jbodNode()
    const before = dirState(top)
    expect(() => resetOffsets(sourceAt([first]).node(), request)).toThrow('another log directory')
    const named = sourceAt([first, second]).node()
    Object.assign(named.node.topic('__consumer_offsets')?.partitions.get(1) ?? {}, {
      replicas: [1, 2],
    })
    expect(() => resetOffsets(named, request)).toThrow('has replicas on brokers 1 and 2')
    expect(dirState(top)).toEqual(before)
  })

  it('opens and replays no more logs for more groups', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const spies = [
      vi.spyOn(Log, 'open'),
      vi.spyOn(PartitionWriter, 'open'),
      vi.spyOn(GroupReplay.prototype, 'groups'),
    ]
    onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
    const callsFor = async (length: number): Promise<number[]> => {
      for (const spy of spies) spy.mockClear()
      const groups = groupFlags(Array.from({ length }, (_, i) => `g${i}`))
      await reset([logDir], ...groups, '--topic', 'trimmed', '--to-latest', '--execute')
      await reset([logDir], '--all-groups', '--all-topics', '--to-earliest', '--execute')
      return spies.map(({ mock }) => mock.calls.length)
    }
    expect(await callsFor(20)).toEqual(await callsFor(200))
    expect(await committed([logDir], 'g199')).toEqual({ 'trimmed-0': 137 })
  })
})

describe('--export', () => {
  it('prints only the rows, without the group if one is named', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const flags = ['--topic', 'trimmed', '--to-offset', '5', '--export']
    expect((await reset([logDir], ...flags, '--execute')).stdout).toBe('trimmed,0,137\n')
    expect((await reset([logDir], ...groupFlags(['a', 'b,"c"']), ...flags)).stdout).toBe(
      'a,trimmed,0,137\n"b,""c""",trimmed,0,137\n',
    )
    expect((await reset([logDir], ...flags, '--json')).exitStatus).toBe(2)
  })

  it('saves what --from-file restores, whatever the groups are called', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const names = [
      'a',
      ' a ',
      'a,b',
      '"a"',
      'a;b;c;d',
      'größe-組',
      'a\nb',
      'a\r',
      'a\\"',
      '\u001b[1m',
    ]
    for (const [i, name] of names.entries())
      await reset(
        [logDir],
        '--group',
        name,
        '--topic',
        'trimmed',
        '--to-offset',
        `${200 + i}`,
        '--execute',
      )
    const saved = (await reset([logDir], ...SAVE_ALL)).stdout
    await reset([logDir], '--all-groups', '--all-topics', '--to-earliest', '--execute')
    expect(await committed([logDir], 'a,b')).toEqual({ 'trimmed-0': 137 })
    await reset([logDir], '--all-groups', '--from-file', fileWith(saved), '--execute')
    for (const [i, name] of names.entries())
      expect(await committed([logDir], name)).toEqual({ 'trimmed-0': 200 + i })
    expect((await reset([logDir], ...SAVE_ALL)).stdout).toBe(saved)
  })

  it('keeps all digits of an offset', () => {
    const text = 'a,t,0,9223372036854775807\na,t,1,9007199254740993\n'
    const file = readOffsetsFile(fileWith(text))
    expect(offsetsCsv(file.rows, file)).toBe(text)
  })
})

describe('--from-file', () => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirState(logDir)

  it.each<readonly [string, string | Buffer]>([
    ['no last line end', 'keyed,1,7\ntrimmed,0,5'],
    ['a byte order mark and CRLF', '\ufeffkeyed,1,7\r\ntrimmed,0,5\r\n'],
    ['UTF-16', Buffer.from('\ufeffkeyed\t1\t7\r\ntrimmed\t0\t5\r\n', 'utf16le')],
    ['blanks', '\n billing , keyed , 1 , 7 \n  \n,,,\n"billing", "trimmed" ,"0","5",\n'],
    ['semicolons', 'sep=;\nTopic;Partition;Offset\nkeyed;1;7\ntrimmed;0;5\n'],
    [
      'another order',
      'NEW-OFFSET,partition,topic,groupId\n7,1,keyed,billing\n5,0,trimmed,billing\n',
    ],
    ['a repeated row', 'keyed,1,7\ntrimmed,0,5\nkeyed,1,7\n'],
    ['commas in a name', 'a,b,c,d;keyed;0;1\nbilling;keyed;1;7\nbilling;trimmed;0;5\n'],
  ])('reads a file with %s', async (_, content) => {
    expect(await planned([logDir], '--from-file', fileWith(content))).toEqual({
      'keyed-1': 7,
      'trimmed-0': 137,
    })
  })

  it.each([
    ['\n', 'has no offsets'],
    ['keyed,0,1\n\nkeyed,1', 'line 3: it has 2 fields, but topic,partition,offset are expected'],
    ['keyed,0,1.2E+15', 'line 1: the offset "1.2E+15" is not a whole number'],
    ['keyed,0,-1', 'line 1: the offset "-1"'],
    ['keyed,0,9223372036854775808', 'line 1: the offset "9223372036854775808"'],
    ['keyed,0,1\nkeyed,0,2', 'line 2: keyed-0 gets offset 2, but offset 1 in line 1'],
    ['keyed,0,1\nkeyed,4,1', 'line 2: the topic keyed has no partition 4'],
    ['keyed,0,1\nnothing,0,1', 'line 2: there is no topic nothing'],
    ['keyed,0,1\n"keyed,1,1', 'line 2: a field begins with a quote that is never closed'],
    ['topic,partition,lag\nkeyed,0,1', 'line 1: the header names the columns'],
    ['billing,keyed,0,1\n,keyed,1,1', 'line 2: the group is empty'],
    ['other,keyed,0,1', 'only has rows of groups that --group does not name: "other"'],
  ])('refuses %j', async (content, words) => {
    const { stderr, exitStatus } = await reset(
      [logDir],
      '--from-file',
      fileWith(content),
      '--execute',
    )
    expect(stderr).toContain(words)
    expect(exitStatus).toBe(2)
    expect(dirState(logDir)).toEqual(before)
  })

  it('needs a group in each row for several groups', async () => {
    const { stderr } = await reset([logDir], '--all-groups', '--from-file', fileWith('keyed,0,1'))
    expect(stderr).toContain('name no group')
  })

  it('notes the rows and the groups that it leaves out', async () => {
    const path = fileWith('billing,keyed,0,1\ngone,keyed,0,2\n')
    const { stdout, stderr } = await reset(
      [logDir],
      '--all-groups',
      '--from-file',
      path,
      '--export',
    )
    expect(stdout).toBe('billing,keyed,0,1\n')
    expect(stderr).toContain('--all-groups does not find here are left out: "gone"')
    expect(stderr).toContain(`without a row in ${path} are left out: billing-kip848 and txgroup`)
  })
})

it('commits no group if the batch of a later one is too large', () => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirState(logDir)
  const homes = livePartitions(sourceAt([logDir]).node()).filter(
    ({ topic }) => topic === '__consumer_offsets',
  )
  const offsets = Array.from({ length: 30_000 }, (_, partition) => ({
    groupId: partition === 0 ? 'small' : 'large',
    topic: 'keyed',
    partition,
    offsetBefore: null,
    offset: 0n,
  }))
  const byHome = new Map(homes.map((each) => [each, offsets]))
  expect(() => commitOffsets(byHome, [], undefined, { now: 0n, brokerIsStopped: false })).toThrow(
    'the offsets of the group large take',
  )
  expect(dirState(logDir)).toEqual(before)
})
