import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readMetadataImage } from '../../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { levelOfRelease } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { KafkaOracle, type OracleAnswer } from '../../support/kafka/oracle.ts'
import { ServedDir } from '../../support/server/served-log-dir.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/**
 * Log directories that a broker of another release and kafkats take turns with. `KAFKA_RELEASES=3.3.2,3.9.1` names others.
 * The clients are those of 4.1.0 throughout.
 */
const RELEASES = (process.env['KAFKA_RELEASES'] ?? '4.2.1,4.3.1,4.4.0').split(',')

let clients: KafkaOracle
const running: { kill: () => Promise<void> }[] = []

beforeAll(async () => {
  clients = await KafkaOracle.start('KafkaClients')
}, 180_000)

afterAll(async () => {
  await clients.close()
  for (const one of running) await one.kill()
})

const lineOf = (release: string): string => release.split('.').slice(0, 2).join('.')

function ask(
  bootstrap: string,
  command: { cmd: string; [field: string]: unknown },
): Promise<OracleAnswer> {
  return clients.ask({ ...command, bootstrap })
}

let producers = 0

async function send(bootstrap: string, topic: string, values: readonly string[]): Promise<void> {
  const producer = `producer ${++producers}`
  const records = values.map((value) => ({ value: Buffer.from(value).toString('base64') }))
  await ask(bootstrap, { cmd: 'send', producer, topic, records })
  await clients.ask({ cmd: 'closeProducer', producer })
}

async function consume(bootstrap: string, topic: string): Promise<string[]> {
  const { records } = await ask(bootstrap, { cmd: 'consume', topic })
  return (records as { value: string }[]).map(({ value }) =>
    Buffer.from(value, 'base64').toString(),
  )
}

async function topicsOf(bootstrap: string): Promise<Record<string, unknown>> {
  const { topics } = await ask(bootstrap, { cmd: 'describeTopics' })
  return topics as Record<string, unknown>
}

async function serve(logDir: string, release?: string): Promise<ServedDir> {
  const served = await ServedDir.start(logDir, release)
  running.push(served)
  return served
}

/** Starts Kafka, which must log no error and set no partition aside. */
async function start(kafka: KafkaBroker): Promise<void> {
  if (!running.includes(kafka)) running.push(kafka)
  await kafka.start()
  await ask(kafka.bootstrap, { cmd: 'waitReady' })
  expect(kafka.output.split('\n').filter((line) => /\b(ERROR|FATAL)\b/.test(line))).toEqual([])
  expect(kafka.output).not.toMatch(/stray/i)
}

function features(logDir: string): Record<string, number> {
  return Object.fromEntries(readMetadataImage(logDir)?.features ?? [])
}

function expectNothingAside(logDir: string): void {
  expect(readdirSync(logDir).filter((name) => name.endsWith('-stray'))).toEqual([])
}

describe.each(RELEASES)('Kafka %s', (release) => {
  const level = levelOfRelease(lineOf(release))

  it('its directory, then kafkats on it, then Kafka again', async () => {
    const kafka = await KafkaBroker.format(temporaryDir(), { release })
    const { root: logDir } = kafka
    await start(kafka)
    const config = { 'retention.ms': '86400000' }
    await ask(kafka.bootstrap, { cmd: 'createTopic', topic: 'orders', partitions: 2, config })
    await ask(kafka.bootstrap, { cmd: 'createTopic', topic: 'gone' })
    await send(kafka.bootstrap, 'orders', ['a', 'b'])
    await kafka.stop()
    const before = features(logDir)
    expect(before['metadata.version']).toBe(level)

    const served = await serve(logDir)
    expect(await consume(served.bootstrap, 'orders')).toEqual(['a', 'b'])
    await served.ask({ cmd: 'create', topic: 'new', config: { 'retention.ms': '5000000' } })
    await served.ask({ cmd: 'configure', topic: 'orders', config: { 'retention.ms': null } })
    await served.ask({ cmd: 'delete', topic: 'gone' })
    await send(served.bootstrap, 'orders', ['c'])
    await send(served.bootstrap, 'new', ['d'])
    await served.stop()
    expect(features(logDir)).toEqual(before)

    await start(kafka)
    expect(await topicsOf(kafka.bootstrap)).toMatchObject({
      new: { configs: { 'retention.ms': '5000000' }, leaders: [1] },
      orders: { configs: {}, leaders: [1, 1] },
    })
    expect(Object.keys(await topicsOf(kafka.bootstrap)).sort()).toEqual(['new', 'orders'])
    expect(await consume(kafka.bootstrap, 'orders')).toEqual(['a', 'b', 'c'])
    expect(await consume(kafka.bootstrap, 'new')).toEqual(['d'])
    await kafka.stop()
    expectNothingAside(logDir)
  }, 300_000)

  it('a new directory of kafkats, then Kafka on it, then kafkats again', async () => {
    const dir = temporaryDir()
    const logDir = join(dir, 'data')
    const served = await serve(logDir, lineOf(release))
    await served.ask({ cmd: 'create', topic: 'orders', partitions: 2 })
    await send(served.bootstrap, 'orders', ['a'])
    await served.kill()
    const before = features(logDir)
    expect(before['metadata.version']).toBe(level)

    const kafka = await KafkaBroker.over(join(dir, 'kafka'), logDir, release)
    await start(kafka)
    expect(await consume(kafka.bootstrap, 'orders')).toEqual(['a'])
    await ask(kafka.bootstrap, { cmd: 'createTopic', topic: 'of-kafka', partitions: 1 })
    await send(kafka.bootstrap, 'of-kafka', ['b'])
    await kafka.stop()
    expect(features(logDir)).toEqual(before)

    const again = await serve(logDir)
    expect(await consume(again.bootstrap, 'orders')).toEqual(['a'])
    expect(await consume(again.bootstrap, 'of-kafka')).toEqual(['b'])
    await send(again.bootstrap, 'of-kafka', ['c'])
    await again.stop()

    await start(kafka)
    expect(await consume(kafka.bootstrap, 'of-kafka')).toEqual(['b', 'c'])
    await kafka.stop()
    expectNothingAside(logDir)
  }, 300_000)

  it('a directory that it formatted and never started', async () => {
    const kafka = await KafkaBroker.format(temporaryDir(), { release })
    const { root: logDir } = kafka
    const served = await serve(logDir)
    await served.ask({ cmd: 'create', topic: 'orders' })
    await send(served.bootstrap, 'orders', ['a'])
    await served.stop()
    expect(features(logDir)['metadata.version']).toBe(level)
    const properties = readFileSync(join(logDir, 'meta.properties'), 'latin1')
    await start(kafka)
    expect(await consume(kafka.bootstrap, 'orders')).toEqual(['a'])
    await kafka.stop()
    expect(readFileSync(join(logDir, 'meta.properties'), 'latin1')).toBe(properties)
  }, 300_000)
})
