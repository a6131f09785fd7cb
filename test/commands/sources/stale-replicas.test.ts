import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Copy from '../../../src/commands/copy.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Groups from '../../../src/commands/groups.ts'
import Read from '../../../src/commands/read.ts'
import Topics from '../../../src/commands/topics.ts'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { diskFileSystem, logFileName, segmentBases } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { appended } from '../../support/kafka/broker-states/metadata-log.ts'
import { part } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

interface Row {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly key: string
  readonly value: string | null
}

interface Ledger {
  readonly topics: Record<string, { id: string; partitions: number; configs: object }>
  readonly groups: Record<string, Record<string, number>>
  readonly records: readonly (Row & { readonly fate: string })[]
}

const LEDGER = new URL('../../../fixtures/three-nodes/ledger.json.gz', import.meta.url)
const ledger = JSON.parse(gunzipSync(readFileSync(LEDGER)).toString()) as Ledger
const COMMITTED = ['--isolation', 'read_committed']

const lineOf = ({ topic, partition, offset, key, value }: Row): string =>
  JSON.stringify([topic, partition, offset, key, value])
const withFate = (fate: string): Row[] => ledger.records.filter((each) => each.fate === fate)

function expectRecords(ndjson: string): void {
  const rows = ndjson
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Row)
  const compacted = new Set(withFate('compacted').map(lineOf))
  const isCompacted = (row: Row): boolean => compacted.has(lineOf(row))
  const others = rows.filter((row) => !row.topic.startsWith('__') && !isCompacted(row))
  expect(others.map(lineOf).sort()).toEqual(withFate('kept').map(lineOf).sort())
  expect(liveValues(rows.filter(isCompacted))).toEqual(liveValues(withFate('compacted')))
}

/** The latest record of each key, without tombstones, which the cleaner may have removed. */
function liveValues(rows: readonly Row[]): string[] {
  const latest = new Map(rows.map((row) => [row.key, row]))
  return [...latest.values()]
    .filter(({ value }) => value !== null)
    .map(lineOf)
    .sort()
}

const stdoutOf: typeof succeeds = async (command, ...argv) => {
  const { stdout, stderr, exitStatus } = await runCommand(command, argv)
  expect(exitStatus, stderr).toBe(0)
  return stdout
}

async function expectLedger(...paths: string[]): Promise<void> {
  expectRecords(await stdoutOf(Read, ...paths, ...COMMITTED, '--json'))
  expect(JSON.parse(await stdoutOf(Topics, ...paths, '--json'))).toMatchObject(
    Object.entries(ledger.topics).map(([topic, { id, partitions, configs }]) => ({
      topic,
      topicId: id,
      partitions,
      settings: configs,
    })),
  )
  const groups = JSON.parse(await stdoutOf(Groups, ...paths, '--json')) as {
    groupId: string
    offsets: Row[]
  }[]
  const committed = groups.map(({ groupId, offsets }) => [
    groupId,
    Object.fromEntries(offsets.map((each) => [`${each.topic}-${each.partition}`, each.offset])),
  ])
  expect(committed).toEqual(Object.entries(ledger.groups))
}

const untouched = threeNodes()
const newPath = (name = 'new'): string => join(temporaryDir(), name)

test.each(['1 2 3', ...part(['1 2', '3 1', '2 3'], 3)])(
  'the nodes %s agree with the ledger',
  async (ids) => {
    const paths = ids.split(' ').map((id) => join(untouched, `node-${id}`))
    await expectLedger(...paths)
    const [file, adopted] = [newPath('all.ndjson'), newPath()]
    await succeeds(Export, ...paths, ...COMMITTED, '--output', file)
    expectRecords(readFileSync(file, 'utf8'))
    await succeeds(Adopt, ...paths, '--into', adopted)
    await expectLedger(adopted)
  },
)

test('an export that began with what only the stale node has continues', async () => {
  const file = newPath('all.ndjson')
  const begin = async (topic: string): Promise<string> => {
    const rows = await stdoutOf(Export, join(untouched, 'node-3'), '--topic', topic)
    const first = rows.slice(0, rows.indexOf('\n') + 1)
    rmSync(file, { force: true })
    writeFileSync(`${file}.partial`, first)
    return first
  }
  const argv = [untouched, ...COMMITTED, '--output', file, '--resume']
  const first = await begin('audit')
  const { stderr, exitStatus } = await runCommand(Export, argv)
  expect([exitStatus, stderr]).toEqual([3, expect.stringMatching(/the offsets .* of audit-0/)])
  const text = readFileSync(file, 'utf8')
  expect(text.startsWith(first)).toBe(true)
  expectRecords(text.slice(first.length))
  await begin('gone')
  expect((await runCommand(Export, argv)).stderr).toContain('name its topic')
  expect(await succeeds(Export, ...argv, '--topic', 'gone')).toContain('49 records')
})

async function read(...argv: string[]): Promise<{ count: number; notes: string }> {
  const { stdout, stderr, exitStatus } = await runCommand(Read, [...argv, '--count'])
  expect(exitStatus, stderr).toBe(0)
  return { count: Number(stdout), notes: stderr.replace(/\s+/g, ' ') }
}

const counted = (count: number, note = ''): unknown => ({
  count,
  notes: expect.stringContaining(note) as unknown,
})

function without(...paths: string[]): string {
  const disks = threeNodes()
  for (const path of paths) rmSync(join(disks, path), { recursive: true })
  return disks
}

const metadataOf = (...ids: number[]): string[] =>
  ids.map((id) => `node-${id}/${METADATA_DIR_NAME}`)
const segmentIn = (dir: string, at: number): string =>
  join(dir, logFileName(segmentBases(diskFileSystem, dir).at(at) ?? 0n))

function removeSegment(dir: string, at: number): void {
  const log = segmentIn(dir, at)
  for (const suffix of ['.log', '.index', '.timeindex']) rmSync(log.replace(/\.log$/, suffix))
}

describe('deleted records', () => {
  test('are read from a replica that is named', async () => {
    expect(await read(join(untouched, 'node-3/audit-0'))).toEqual(counted(195))
    expect(await read(untouched, '--topic', 'audit', '--all-replicas')).toEqual(counted(385))
  })

  test.each([
    ['old', metadataOf(1, 2)],
    ['no', metadataOf(1, 2, 3)],
  ])('stay deleted with %s metadata', async (_, paths) => {
    expect(await read(without(...paths), '--topic', 'audit')).toEqual(counted(95))
  })

  test('stay deleted if only the stale replica has the end', async () => {
    const disks = without('node-2')
    truncateSync(segmentIn(join(disks, 'node-1/audit-0'), -1))
    expect(await read(disks, '--topic', 'audit')).toEqual(counted(95, 'have deleted them'))
    const [adopted, copied] = [newPath(), newPath()]
    await succeeds(Adopt, disks, '--topic', 'audit', '--into', adopted)
    await succeeds(Copy, disks, copied)
    for (const path of [adopted, copied])
      expect(await read(path, '--topic', 'audit')).toEqual(counted(95))
  })

  test('stay deleted if the log start is that of a segment', async () => {
    const disks = without('node-2')
    const dir = join(disks, 'node-1/quiet-0')
    removeSegment(dir, 0)
    writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n1\n0 80\n')
    expect(await read(disks, '--topic', 'quiet')).toEqual(counted(220))
  })

  test('are not inferred from a checkpoint beyond the log end', async () => {
    const disks = without('node-2')
    writeFileSync(join(disks, 'node-1/log-start-offset-checkpoint'), '0\n1\nquiet 0 900\n')
    expect(await read(disks, '--topic', 'quiet')).toEqual(counted(300))
  })
})

describe('a deleted topic', () => {
  const topicsIn = (disks: string, options = {}): string[] =>
    new Source(diskFileSystem, [disks], options).partitions().map(({ topic }) => topic)

  test('is noted, and taken on request', async () => {
    expect((await read(untouched)).notes).toContain('as with --topic gone')
    expect(await read(untouched, '--topic', 'gone')).toEqual(counted(50))
    for (const options of [{ allReplicas: true }, { namedTopics: ['gone', 'late'] }])
      expect(topicsIn(untouched, options)).toContain('gone')
  })

  test('is known by its deletion, without the metadata of its node', () => {
    const disks = without('node-2', ...metadataOf(3))
    const dir = join(disks, ...metadataOf(1))
    for (const name of readdirSync(dir))
      if (/512-\d+\.checkpoint$/.test(name)) rmSync(join(dir, name))
    expect(topicsIn(disks)).not.toContain('gone')
  })

  test('does not take the place of a later topic of its name', () => {
    expect(topicsIn(without('node-1/reborn-0', 'node-2/reborn-0'))).not.toContain('reborn')
  })

  test('is not inferred from metadata with another history', () => {
    const disks = threeNodes()
    appended([{ type: 'NoOpRecord', value: {} }], 9)(join(disks, 'node-3'))
    expect(topicsIn(disks)).toContain('late')
  })

  test('is not inferred from metadata that is older than the topic', () => {
    expect(topicsIn(without(...metadataOf(1, 2)))).toContain('late')
  })
})

test('erased records come back only with a note, and not from outside the ISR', async () => {
  const disks = threeNodes()
  const selection = ['--topic', 'quiet', '--key', 'customer-3']
  await succeeds(Erase, join(disks, 'node-1'), ...selection, '--no-backup')
  expect(await read(disks, ...selection)).toEqual(counted(18, 'not erased on every node'))
  await succeeds(Erase, join(disks, 'node-2'), ...selection, '--no-backup')
  expect(await read(disks, ...selection)).toEqual(counted(0, 'may still have erased records'))
  removeSegment(join(disks, 'node-1/quiet-0'), 1)
  expect(await read(disks, ...selection)).toEqual(counted(0))
})

test.each<[string, (dir: string) => void]>([
  ['its first segment', (dir) => removeSegment(dir, 0)],
  ['a segment in the middle', (dir) => removeSegment(dir, 1)],
  ['a part of a segment', (dir) => truncateSync(segmentIn(dir, 1), 100)],
  ['its last segment', (dir) => removeSegment(dir, -1)],
])('a stale replica is taken if the one in sync has lost %s', async (_, harm) => {
  const disks = without('node-2')
  harm(join(disks, 'node-1/quiet-0'))
  expect(await read(disks, '--topic', 'quiet')).toEqual(counted(300, 'not erased on every node'))
})

test('the ISR is unknown if a replica has a newer epoch than the metadata', () => {
  const isrIn = (disks: string): unknown =>
    new Source(diskFileSystem, [disks], { topic: 'forked' })
      .replicas()[0]
      ?.replicas.map(({ isr }) => isr)
  expect(isrIn(untouched)).toEqual(['in', 'in', 'out'])
  expect(isrIn(without(...metadataOf(1, 2)))).toEqual(['unknown', 'unknown', 'unknown'])
})

test('replicas that are named by hand are all read, with a note', async () => {
  const pair = (name: string): string[] => [1, 3].map((id) => join(untouched, `node-${id}`, name))
  expect(await read(...pair('quiet-0'))).toEqual(counted(600, 'each named replica of quiet-0'))
  expect(await read(...pair('quiet-0'), '--all-replicas')).toEqual({ count: 600, notes: '' })
  expect(await read(...pair('reborn-0'))).toEqual({ count: 80, notes: '' })
})
