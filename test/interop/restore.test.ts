import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import Groups from '../../src/commands/groups.ts'
import Mirror from '../../src/commands/mirror.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { put } from '../support/follower.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { killedAfter } from '../support/killed-after.ts'
import { clusterAt } from '../support/restore.ts'
import { runBin } from '../support/run-bin.ts'
import { runCommand } from '../support/run-command.ts'
import { pythonPath } from './clients/python-path.ts'

const CLIENT = fileURLToPath(new URL('clients/backup_client.py', import.meta.url))
const CLEANER = ['log.cleaner.enable=true', 'log.cleaner.backoff.ms=200']
const [PRODUCE, OFFSET_COMMIT, INIT_PRODUCER_ID, ALTER_CONFIGS] = [0, 8, 22, 44]
const run = promisify(execFile)

async function librdkafka(command: string, bootstrap: string) {
  return (await run(await pythonPath(), [CLIENT, command, bootstrap], { maxBuffer: 1e8 })).stdout
}

let source: KafkaBroker
let archive: string
let expected: Record<string, string[]>

beforeAll(async () => {
  const dir = temporaryDir()
  source = await KafkaBroker.format(dir, {
    settings: [...CLEANER, 'log.initial.task.delay.ms=86400000'],
  })
  await source.start()
  await librdkafka('fill', source.bootstrap)
  expected = JSON.parse(await librdkafka('read', source.bootstrap)) as typeof expected
  await runCommand(Mirror, [
    join(dir, 'mirror'),
    '--bootstrap-server',
    source.bootstrap,
    '--once',
    '--keep=0',
  ])
  archive = join(dir, 'mirror.tar.gz')
  await run('tar', ['-czf', archive, '-C', dir, 'mirror'])
  await source.stop()
}, 600_000)

afterAll(() => source.kill())

test.each([
  ["Kafka's directory", () => source.root],
  ['the archive of a mirror', () => archive],
])(
  '%s is restored into Kafka, although the restore is killed five times',
  async (_, path) => {
    const settings = [
      ...CLEANER,
      'log.initial.task.delay.ms=0',
      'log.retention.check.interval.ms=200',
    ]
    const kafka = await KafkaBroker.format(temporaryDir(), { settings })
    onTestFinished(() => kafka.kill())
    await kafka.start()
    const target = clusterAt(kafka.bootstrap)
    for (const [apiKey, requests] of [
      [INIT_PRODUCER_ID, 1],
      [PRODUCE, 4],
      [PRODUCE, 3],
      [ALTER_CONFIGS, 2],
      [OFFSET_COMMIT, 1],
    ] as const) {
      const killed = await runBin(['restore', path(), ...target.flags], {
        env: killedAfter(apiKey, requests),
      })
      expect(killed, `API ${apiKey}`).toMatchObject({ exitStatus: -1, stderr: '' })
    }
    expect(await target.restore(path())).toMatchObject({ exitStatus: 0, stderr: '' })
    expect((await target.restore(path())).stdout).toContain(
      'Restored 0 records, and the offsets of 0 groups',
    )

    // An old record of another topic goes with the next retention check.
    await put(kafka.bootstrap, ['first', 'second'])
    await expect.poll(() => target.values(), { timeout: 60_000 }).toEqual([])
    expect(Object.values(expected).filter((records) => records.length > 0)).toHaveLength(27)
    expect(JSON.parse(await librdkafka('read', kafka.bootstrap))).toEqual(expected)
    expect(
      await Promise.all(['orders', 'users', 'clicks'].map((topic) => target.configs(topic))),
    ).toEqual([
      { 'retention.ms': '-1', 'max.message.bytes': '2000000' },
      { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0.01' },
      { 'message.timestamp.type': 'LogAppendTime' },
    ])

    await runCommand(Groups, [
      ...target.flags,
      ...'--group audit --reset-offsets --all-topics --to-earliest --execute'.split(' '),
    ])
    expect(JSON.parse(await librdkafka('read', kafka.bootstrap))).toMatchObject({
      'audit orders-1': expected['nobody orders-1'],
    })
  },
  600_000,
)
