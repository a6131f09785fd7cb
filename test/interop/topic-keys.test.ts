import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Copy from '../../src/commands/copy.ts'
import Import from '../../src/commands/import.ts'
import Read from '../../src/commands/read.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { classPath } from '../support/kafka/oracle.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

const KEY_COUNT = 300
const HAS_KCAT = spawnSync('kcat', ['-V']).status === 0
/** Each topic is named after its producer, or after the partitioner that kcat gets. */
const PRODUCERS = [
  'java',
  ...(HAS_KCAT ? ['murmur2_random', 'consistent_random', 'fnv1a_random'] : []),
]

const linesOf = (value: string, separator = ':'): string =>
  Array.from({ length: KEY_COUNT }, (_, n) => `kündin-${n}${separator}${value}\n`).join('')

test('append, import and copy put each key where the producers of a topic in Kafka put it', async () => {
  const broker = await KafkaBroker.format(temporaryDir(), { settings: ['num.partitions=7'] })
  onTestFinished(() => broker.kill())
  await broker.start()
  const { bootstrap } = broker
  const admin = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).admin()
  onTestFinished(() => admin.disconnect())
  const tool = [
    '-Dfile.encoding=UTF-8',
    '-cp',
    await classPath(),
    'org.apache.kafka.tools.ConsoleProducer',
  ]
  const produce = (topic: string, value: string): void => {
    const ofJava = [
      '--bootstrap-server',
      bootstrap,
      '--topic',
      topic,
      '--property',
      'parse.key=true',
    ]
    const ofKcat = ['-P', '-b', bootstrap, '-t', topic, '-K', '\t', '-X', `partitioner=${topic}`]
    const input = linesOf(value, '\t')
    if (topic === 'java') execFileSync('java', [...tool, ...ofJava], { input, stdio: 'pipe' })
    else execFileSync('kcat', ofKcat, { input })
  }
  const source = join(temporaryDir(), 'dlq-0')
  await runCommand(Append, [source, '-K:'], { stdin: linesOf('copied') })

  for (const topic of PRODUCERS) {
    const to = ['--bootstrap-server', bootstrap, '--topic', topic]
    const placesOf = async (value: string): Promise<string[]> =>
      (await succeeds(Read, ...to, `--value-regex=^${value}$`, '--template', '%k %p\\n'))
        .split('\n')
        .slice(0, -1)
        .sort()
    produce(topic, 'old')
    await runCommand(Append, [...to, '-K:'], { stdin: linesOf('appended') })
    await runCommand(Import, [...to, '--format=csv'], {
      stdin: `key,value\n${linesOf('imported', ',')}`,
    })
    await succeeds(Copy, source, ...to)
    const wanted = await placesOf('old')
    expect(wanted).toHaveLength(KEY_COUNT)
    for (const value of ['appended', 'imported', 'copied'])
      expect(await placesOf(value), `${value} in ${topic}`).toEqual(wanted)

    // Once the topic has grown, its producers put most keys elsewhere.
    await admin.createPartitions({ topicPartitions: [{ topic, count: 9 }] })
    await expect.poll(async () => (await admin.fetchTopicOffsets(topic)).length).toBe(9)
    await succeeds(Append, ...to, '--key=early', '--value=early')
    produce(topic, 'later')
    await runCommand(Append, [...to, '-K:'], { stdin: linesOf('grown') })
    expect(await placesOf('grown'), `${topic} has grown`).toEqual(await placesOf('later'))
  }
})
