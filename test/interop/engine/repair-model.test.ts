import { cpSync, readdirSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { KafkaOracle } from '../../support/kafka/oracle.ts'
import { SEED } from '../../support/part.ts'
import { Sequence } from '../../support/repair-model/sequence.ts'
import { expectModel, type Row, timesOf } from '../../support/repair-model/served.ts'
import { succeeds } from '../../support/succeeds.ts'

/** One Kafka starts on the results of all sequences, and its Java consumer reads them. */

const SEEDS = Array.from({ length: 20 }, (_, i) => SEED + i)
const sequences: Sequence[] = []
let kafka: KafkaBroker
let clients: KafkaOracle

beforeAll(async () => {
  for (const seed of SEEDS) sequences.push(await Sequence.run(temporaryDir(), seed))
  const logDir = join(temporaryDir(), 'data')
  await succeeds(
    Adopt,
    ...sequences.map(({ dir }) => dir),
    '--into',
    logDir,
    '--release-version=4.0',
  )
  // The adoption only registers the topics. Kafka gets the files as the last command has left them.
  for (const { dir } of sequences) {
    const to = join(logDir, basename(dir))
    const filter = (path: string): boolean => !path.endsWith('partition.metadata')
    for (const name of readdirSync(to).filter(filter)) rmSync(join(to, name))
    cpSync(dir, to, { recursive: true, preserveTimestamps: true, filter })
  }
  kafka = await KafkaBroker.over(temporaryDir(), logDir)
  clients = await KafkaOracle.start('KafkaClients')
  await kafka.start()
}, 500_000)

afterAll(async () => {
  await clients.close()
  await kafka.kill()
})

test.each(SEEDS)(
  'Kafka serves the model of sequence %i',
  async (seed) => {
    const { model, dir, hasEmptiedSegment } = sequences[seed - SEED] ?? expect.unreachable()
    const consume = async (isolation: string) => {
      const topic = basename(dir, '-0')
      const client = { 'fetch.max.wait.ms': '10' }
      const request = {
        cmd: 'consume',
        bootstrap: kafka.bootstrap,
        topic,
        isolation,
        client,
        times: timesOf(model),
        offsets: model.present.map(({ offset }) => offset),
      }
      const answer = await clients.ask(request)
      const text = (base64 = '') => Buffer.from(base64, 'base64').toString()
      return {
        start: Number(answer['startOffset']),
        end: Number(answer['endOffset']),
        lookups: answer['offsetsForTimes'] as (number | null)[],
        rows: (answer['records'] as Row[]).map(({ offset, timestamp, key, value }) => ({
          offset,
          timestamp,
          key: text(key),
          value: value === null ? null : text(value),
        })),
      }
    }
    const { rows: uncommitted, ...all } = await consume('read_uncommitted')
    const { rows: committed, end: stableOffset } = await consume('read_committed')
    // Every lookup of Kafka ends at a segment that the cleaner has left without a timestamp.
    const mayMiss = (time: number) => hasEmptiedSegment || model.mayMiss(time)
    expectModel({ ...all, uncommitted, committed, stableOffset }, model, mayMiss)
  },
  120_000,
)
