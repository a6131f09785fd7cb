import { execFile } from 'node:child_process'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Groups from '../../src/commands/groups.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { classPath } from '../support/kafka/oracle.ts'
import { runCommand } from '../support/run-command.ts'

/** kafka-consumer-groups.sh plans resets on a running Kafka, and `groups --reset-offsets` on a copy of its log directory. */

const TOOL = 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand'
const JAVA = ['-XX:TieredStopAtLevel=1', '-Dfile.encoding=UTF-8', '-Dstdout.encoding=UTF-8']
const GROUPS = ['plain', 'a,b', 'say "hi" ', 'a;b;c;d', 'größe-組']
/** The groups as fields of CSV. */
const FIELDS = ['plain', '"a,b"', '"say ""hi"" "', '"a;b;c;d"', '"größe-組"']
const DAY_MS = 86_400_000
const TIMEOUT_MS = 120_000

const dir = temporaryDir()
const copy = join(dir, 'copy')
let cluster: KafkaCluster

async function kafka(...flags: string[]): Promise<string> {
  const tool = [...JAVA, '-cp', await classPath(), TOOL, '--bootstrap-server', cluster.bootstrap]
  return (
    await promisify(execFile)('java', [
      ...tool,
      '--timeout',
      '60000',
      '--reset-offsets',
      '--export',
      ...flags,
    ])
  ).stdout
}

async function ours(logDir: string, ...flags: string[]): Promise<string> {
  const run = await runCommand(Groups, [logDir, '--reset-offsets', '--export', ...flags])
  expect(run.exitStatus, run.output).toBe(0)
  return run.stdout
}

function fromFile(text: string): string[] {
  const path = join(dir, 'offsets.csv')
  writeFileSync(path, text)
  return ['--from-file', path]
}

/** Kafka's rows have no order, and it quotes fewer names. */
function rowsOf(csv: string): string[] {
  return csv
    .split('\n')
    .filter((row) => row !== '')
    .map((row) => row.replace(/^"([^", ]*)",/, '$1,'))
    .sort()
}

const ofAllGroups = (offsetOf: (index: number) => number): string =>
  FIELDS.map((field, i) => `${field},events,0,${offsetOf(i)}\n`).join('')

beforeAll(async () => {
  cluster = await KafkaCluster.start(dir, {
    brokers: 1,
    settings: ['offsets.topic.num.partitions=3'],
  })
  await cluster.createTopic('events', [[1], [1]], { 'retention.ms': '-1' })
  // Kafka's tool has no flag for its clock, so the records are from 10 days to 1 day old.
  const stdin = Array.from({ length: 10 }, (_, i) =>
    JSON.stringify({ value: 'v', timestamp: Date.now() - (10 - i) * DAY_MS }),
  ).join('\n')
  for (const partition of ['0', '1']) {
    const to = [
      '--bootstrap-server',
      cluster.bootstrap,
      '--topic',
      'events',
      '--partition',
      partition,
    ]
    const { exitStatus, output } = await runCommand(Append, [...to, '--input', 'ndjson'], {
      stdin,
    })
    expect(exitStatus, output).toBe(0)
  }
  await kafka('--group', 'plain', '--topic', 'events:0', '--to-latest', '--execute')
  const broker = cluster.broker(1)
  await broker.stop()
  const groups = GROUPS.flatMap((group) => ['--group', group])
  await ours(broker.root, ...groups, ...fromFile(ofAllGroups((i) => i + 2)), '--execute')
  await ours(broker.root, '--all-groups', '--all-topics', '--shift-by', '-1', '--execute')
  cpSync(broker.root, copy, { recursive: true })
  await broker.start()
}, 500_000)

afterAll(() => cluster.kill())

test.each([
  { groups: '--group plain', goal: '--topic events --to-current', csv: 'events,0,1\nevents,1,10' },
  {
    groups: '--group plain --group a,b',
    goal: '--all-topics --by-duration P3DT12H',
    csv: 'plain,events,0,7\n"a,b",events,0,7',
  },
  { groups: '--all-groups', goal: '--all-topics --to-current', csv: ofAllGroups((i) => i + 1) },
])(
  '$groups $goal gives the same plan, and each reads the file of the other',
  async ({ groups, goal, csv }) => {
    const flags = [...groups.split(' '), '--dry-run']
    const ofKafka = await kafka(...flags, ...goal.split(' '))
    const own = await ours(copy, ...flags, ...goal.split(' '))
    expect(rowsOf(ofKafka)).toEqual(rowsOf(csv))
    expect(rowsOf(own)).toEqual(rowsOf(csv))
    expect(await ours(copy, ...flags, ...fromFile(ofKafka))).toBe(own)
    expect(rowsOf(await kafka(...flags, ...fromFile(own)))).toEqual(rowsOf(csv))
  },
  TIMEOUT_MS,
)

test(
  'both take only the rows of the named group, and move their offsets into the log',
  async () => {
    const file = fromFile('plain,events,1,9007199254740993\nother,events,0,3\n')
    const flags = ['--group', 'plain', '--all-topics', '--dry-run', ...file]
    expect(rowsOf(await kafka(...flags))).toEqual(['events,1,10'])
    expect(await ours(copy, ...flags)).toBe('events,1,10\n')
  },
  TIMEOUT_MS,
)
