import { execFile } from 'node:child_process'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { compiledFor } from '../../support/kafka/compiled.ts'
import { javaOptions } from '../../support/kafka/node.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/**
 * Clients and tools of several releases, each with the same 170 calls to a real Kafka and to kafkats. `CLIENT_RELEASES=3.7.0` names others.
 */
const RELEASES = (process.env['CLIENT_RELEASES'] ?? '2.8.2,3.9.1,4.1.0,4.4.0').split(',')
const PROGRAM = fileURLToPath(new URL('../oracle/releases/ClientCalls.java', import.meta.url))

/** Where kafkats answers otherwise, and what: the table in docs/differences.md. */
const DIFFERENT: Readonly<Record<string, RegExp>> = {
  "levels of a broker's log": /=\[\]\}$/,
  features: /metadata\.version -> SupportedVersionRange\[min_version:7, max_version:33\]/,
  'FeatureCommand: describe': /SupportedMaxVersion: (?:4\.4-IV2|UNKNOWN 33)/,
  'the quorum': /endpoints=\[\]/,
  'MetadataQuorumCommand: the status':
    /CurrentVoters: +\[\{"id": 1(?:, "directoryId": "[\w-]{22}")?\}\]/,
  'add a controller': /The node does not support ADD_RAFT_VOTER/,
  'remove a controller': /The node does not support REMOVE_RAFT_VOTER/,
  // The one api version of 4.4 that its clients need here.
  'list offsets, earliestPendingUpload': /offset=-1/,
}

const dir = temporaryDir()
let kafka: KafkaBroker
let broker: Broker

beforeAll(async () => {
  kafka = await KafkaBroker.format(temporaryDir(), {
    settings: ['group.initial.rebalance.delay.ms=0'],
  })
  const dir = join(temporaryDir(), 'data')
  cpSync(kafka.root, dir, { recursive: true })
  await kafka.start()
  broker = await startBroker({
    dir,
    port: 0,
    brokerConfig: {
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
    },
  })
})

afterAll(async () => {
  await broker.close()
  await kafka.kill()
})

interface Answers {
  readonly kafka: string
  readonly kafkats: string
}

async function answersOf(release: string): Promise<ReadonlyMap<string, Answers>> {
  const path = await compiledFor(release, [PROGRAM], join(dir, `classes-${release}`))
  const sides = [
    ...[kafka.bootstrap, kafka.root],
    ...[`127.0.0.1:${broker.address.port}`, broker.logs.root],
  ]
  const log = '-Dorg.slf4j.simpleLogger.defaultLogLevel=off'
  const args = [...javaOptions(release), log, '-cp', path, 'ClientCalls', ...sides]
  const { stdout } = await promisify(execFile)('java', args, { maxBuffer: 64 * 1024 * 1024 })
  const lines = stdout.trimEnd().split('\n')
  expect(lines.pop()).toBe('done')
  const text = (field = ''): string => Buffer.from(field, 'base64').toString()
  return new Map(
    lines.map((line) => {
      const [name, theirs, ours] = line.split(' ')
      return [text(name), { kafka: text(theirs), kafkats: text(ours) }]
    }),
  )
}

it.each(RELEASES)(
  'clients and tools of %s',
  async (release) => {
    const answers = await answersOf(release)
    expect(answers.size).toBeGreaterThan(150)
    const different = [...answers].filter(([, { kafka: theirs, kafkats }]) => theirs !== kafkats)
    const unexplained = different.filter(
      ([name, { kafkats }]) => DIFFERENT[name]?.test(kafkats) !== true,
    )
    expect(Object.fromEntries(unexplained)).toEqual({})
  },
  600_000,
)
