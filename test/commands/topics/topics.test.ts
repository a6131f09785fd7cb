import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Recover from '../../../src/commands/recover.ts'
import Retain from '../../../src/commands/retain.ts'
import Topics from '../../../src/commands/topics.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import { differingSettings, type TopicSummary } from '../../../src/operations/summary/topics.ts'
import { TOPIC_CONFIGS } from '../../../src/kafka/internal-topics/configs/topic-config-table.ts'
import { parseJsonExact } from '../../../src/render/json.ts'
import { expectedBatches } from '../../support/expected.ts'
import { FIXTURES, PARTITIONS } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

async function topicsOf(argv: readonly string[], notes = /^$/): Promise<readonly TopicSummary[]> {
  const run = await runCommand(Topics, [...argv, '--json'])
  expect(run.stderr).toMatch(notes)
  expect(run.exitStatus).toBe(0)
  return parseJsonExact(run.stdout) as readonly TopicSummary[]
}

describe('topics', () => {
  it('have as many records as Kafka reads', async () => {
    const topics = await topicsOf([ROOT, '--internal'])
    const counted = new Map(topics.map(({ topic, records }) => [topic, records]))
    const expected = new Map<string, number>()
    for (const { path } of PARTITIONS.filter((each) => each.path.startsWith('broker-4.1.0/'))) {
      const topic = path.slice('broker-4.1.0/'.length, path.lastIndexOf('-'))
      let records = 0
      for (const batch of expectedBatches(path)) {
        const start = topic === 'trimmed' ? 137n : 0n // log-start-offset-checkpoint
        if (batch.v2?.isControl !== true) {
          records += batch.records.filter(({ offset }) => offset >= start).length
        }
      }
      expected.set(topic, (expected.get(topic) ?? 0) + records)
    }
    expect(counted).toEqual(expected)
  })

  it('begin with the time of the first record, not with that of its batch', async () => {
    const logDir = temporaryDir()
    const records = (...times: readonly number[]): string =>
      times.map((timestamp) => `{"timestamp":${timestamp},"value":"a"}\n`).join('')
    const append = async (topic: string, stdin: string, ...flags: string[]): Promise<void> => {
      const argv = [join(logDir, `${topic}-0`), '--input', 'ndjson', '--now', '900', ...flags]
      expect((await runCommand(Append, argv, { stdin })).exitStatus).toBe(0)
    }
    await append('created', records(100, 200, 300))
    await append('created', records(400, 500))
    await append('appended', records(100, 200), '--config', 'message.timestamp.type=LogAppendTime')
    await append('trimmed', records(100, 200, 300))
    writeFileSync(join(logDir, 'log-start-offset-checkpoint'), '0\n1\ntrimmed 0 1\n')
    const times = (await topicsOf([logDir])).map((topic) => [
      topic.topic,
      Number(topic.firstTimestamp),
      Number(topic.lastTimestamp),
    ])
    expect(times).toEqual([
      ['appended', 900, 900],
      ['created', 100, 500],
      ['trimmed', 200, 300],
    ])
  })

  it('of Kafka itself are counted if they are not listed', async () => {
    const note = "Kafka's own topics (3) are left out: --internal lists them."
    expect((await runCommand(Topics, [ROOT, '--fast'])).stdout).toContain(note)
    const all = await runCommand(Topics, [ROOT, '--fast', '--internal'])
    expect(all.stdout).not.toContain('left out')
  })

  it.each([...TOPIC_CONFIGS])(
    'show %s only if it is not the default',
    (name, { defaultValue, type }) => {
      const differingNames = (value: string): readonly string[] =>
        Object.keys(differingSettings(new Map([[name, value]])))
      if (defaultValue !== null) expect(differingNames(defaultValue)).toEqual([])
      const others: Partial<Record<string, string>> = {
        BOOLEAN: defaultValue === 'true' ? 'false' : 'true',
        DOUBLE: '0.25',
        LIST: name === 'cleanup.policy' ? 'compact' : '0:1',
        STRING: name === 'compression.type' ? 'zstd' : 'LogAppendTime',
      }
      expect(differingNames(others[type] ?? '12345')).toEqual([name])
    },
  )

  it('have ids, settings and leader epochs', async () => {
    const compacted = (await topicsOf([ROOT])).find(({ topic }) => topic === 'compacted')
    expect(compacted).toMatchObject({
      internal: false,
      partitions: 1,
      partitionsOfCluster: 1,
      segments: 11,
      leaderEpoch: 4,
      settings: {
        'cleanup.policy': 'compact',
        'delete.retention.ms': '100',
        'index.interval.bytes': '512',
        'internal.segment.bytes': '16384',
        'min.cleanable.dirty.ratio': '0.01',
        'segment.ms': '60000',
      },
    })
    expect(compacted?.topicId).toMatch(/^[\w-]{22}$/)
  })

  it('are in natural order, and known without a metadata log as far as directories say', async () => {
    const logDir = join(temporaryDir(), 'data')
    for (const [from, to] of [
      ['keyed-0', 'keyed-10'],
      ['keyed-1', 'keyed-2'],
    ] as const) {
      cpSync(join(ROOT, from), join(logDir, to), { recursive: true })
    }
    const [keyed, ...others] = await topicsOf(
      [logDir, '--fast'],
      /^Note: .* keyed-9 are not here.*\n$/,
    )
    expect(others).toEqual([])
    expect(keyed).toMatchObject({ partitions: 2, partitionsOfCluster: null, settings: null })
    expect(keyed?.records).toBeNull()
    expect((await runCommand(Topics, [logDir])).stdout).toContain('configs are not known')
  })

  it('are listed without an id if no directory has one that can be read', async () => {
    const logDir = join(temporaryDir(), 'data')
    for (const name of ['keyed-0', 'keyed-1', 'disorder-0']) {
      cpSync(join(ROOT, name), join(logDir, name), { recursive: true })
      if (name !== 'keyed-1') writeFileSync(join(logDir, name, 'partition.metadata'), '')
    }
    const run = await runCommand(Topics, [logDir, '--fast', '--json'])
    expect(run.exitStatus).toBe(0)
    expect(run.stderr.match(/partition\.metadata cannot be read/g)).toHaveLength(2)
    const ids = (parseJsonExact(run.stdout) as readonly TopicSummary[]).map((each) => each.topicId)
    expect(ids).toEqual([null, 'nzjiVDyxRK6mG-wvtHarXQ'])
  })

  it('need a log directory', async () => {
    expect((await runCommand(Topics, [join(ROOT, 'keyed-0')])).exitStatus).toBe(2)
  })
})

describe("a topic's settings of the log directory", () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })

  it('decide what recovery writes', async () => {
    const run = await runCommand(Recover, [join(logDir, 'orders-none-0'), '--dry-run', '--json'])
    const { filesChanged } = parseJsonExact(run.stdout) as RepairResult
    // With Kafka's default of index.interval.bytes the indexes would be others.
    expect(filesChanged.filter(({ file }) => file.endsWith('index'))).toEqual([])
  })

  it('let retain run, and --config goes before them', async () => {
    const dir = join(logDir, 'compacted-0')
    const known = await runCommand(Retain, [dir, '--dry-run', '--json'])
    expect(parseJsonExact(known.stdout)).toMatchObject({
      settings: { 'cleanup.policy': 'compact', 'retention.ms': '-1' },
      segmentsRemoved: 0,
    })
    const given = ['--config', 'cleanup.policy=delete', '--config', 'retention.ms=1']
    const run = await runCommand(Retain, [dir, '--dry-run', '--json', ...given])
    expect(parseJsonExact(run.stdout)).toMatchObject({
      settings: { 'cleanup.policy': 'delete', 'retention.ms': '1' },
    })
    // Nothing says how long this one is kept.
    expect((await runCommand(Retain, [join(logDir, 'orders-none-0')])).exitStatus).toBe(2)
    rmSync(join(logDir, '__cluster_metadata-0'), { recursive: true })
    expect((await runCommand(Retain, [dir, '--dry-run'])).exitStatus).toBe(2)
  })
})
