import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BenchWorkload } from '../../src/operations/bench/workload.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import type { CompressionType } from '../../src/records/compression.ts'
import { makeCertificate } from '../../test/support/server/certificate.ts'
import type { Bench, Case } from '../peers/cases.ts'
import { recordsPerBatch } from '../peers/data.ts'
import type { Sample } from '../peers/results.ts'
import { kafkaInstallation, kafkatsInstallation, RunningBroker } from '../serve/brokers.ts'
import { createTopic, deleteTopic } from '../serve/probe.ts'
import { SIDES, type Side } from '../serve/results.ts'
import { readTopic } from './fetches.ts'
import { fillTopic, firstBatches, frameOf, produceRequest, putLoad } from './load.ts'
import { caseName, type Step } from './sweeps.ts'

const KAFKATS = fileURLToPath(new URL('../../bin/run.js', import.meta.url))

/** Most runs write to a topic of their own, which may not stay in memory. */
const SETTINGS = { 'log.segment.delete.delay.ms': '1000' }
const KAFKA_SETTINGS = { ...SETTINGS, 'log.initial.task.delay.ms': '1000' }

const PARTITIONS = 10
/** Kafka makes no more than 10,000 records of metadata of one request. */
const MAX_PARTITIONS = 1000
/** The logs are in memory, so a run ends early if it would write more. */
const MAX_BYTES = 4 * 2 ** 30
/** Kafka's code is compiled while it is at work. */
const WARM_UPS = 3

/** What the producers of a step do. What is not given is the same at all steps. */
export interface Producers {
  readonly connections?: number
  /** Partitions that are there from the first run to the last; otherwise each run has ten new ones. */
  readonly partitions?: number
  readonly recordBytes?: number
  /** A request has as many records as a batch of 16 KB holds, not one. */
  readonly fillsBatches?: boolean
  readonly acks?: 1 | -1
  readonly compression?: CompressionType
  readonly tls?: boolean
}

interface Place {
  readonly topic: string
  readonly partition: number
}

/** Prepared requests put the load of each step on a broker of each side. */
export async function producerCases(
  bench: Bench,
  steps: readonly Step[],
  options: {
    readonly seconds: number
    /** For the brokers' folders, in memory: they would measure the disk, and 10,000 partitions take it minutes. */
    readonly memory: string
    readonly producersOf: (step: Step) => Producers
  },
): Promise<Record<string, Case>> {
  const { seconds, producersOf } = options
  const plain = await startPair(bench, options, false)
  const withTls = steps.some((step) => producersOf(step).tls === true)
    ? await startPair(bench, options, true)
    : plain
  const cases: Record<string, Case> = {}
  for (const step of steps) {
    const producers = producersOf(step)
    const load = loadOf(producers, seconds)
    for (const side of SIDES) {
      const broker = (producers.tls === true ? withTls : plain)[side]
      const kept = producers.partitions && (await makePlaces(broker, producers.partitions))
      const what = caseName('produce', side, step)
      const run = (): Promise<Sample> =>
        kept ? load(broker, kept) : withPlaces(broker, (places) => load(broker, places))
      cases[what] = { what, run }
    }
  }
  return cases
}

/** Consumers read a topic of each step's partitions, which producers have filled with batches of 16 KB. */
export async function consumerCases(
  bench: Bench,
  steps: readonly Step[],
  options: { readonly seconds: number; readonly memory: string; readonly bytes: number },
): Promise<Record<string, Case>> {
  const brokers = await startPair(bench, options, false)
  const now = BigInt(Date.now())
  const batch = { recordSize: 1000, recordsPerBatch: recordsPerBatch(1000) }
  const records = new BenchWorkload({ ...batch, compression: 'none', now }).encodeBatch(now)
  const cases: Record<string, Case> = {}
  for (const step of steps) {
    for (const side of SIDES) {
      const broker = brokers[side]
      const partitions = step.value ?? 1
      const topic = (await makePlaces(broker, partitions))[0]?.topic ?? ''
      await fillTopic(broker, topic, { partitions, records, bytes: options.bytes })
      const what = caseName('consume', side, step)
      cases[what] = { what, run: () => readTopic(broker, topic, partitions) }
    }
  }
  return cases
}

/** A broker of each side, warm, on a new folder; both end with the group. */
async function startPair(
  bench: Bench,
  { seconds, memory }: { readonly seconds: number; readonly memory: string },
  tls: boolean,
): Promise<Readonly<Record<Side, RunningBroker>>> {
  const work = mkdtempSync(join(memory, 'brokers-'))
  const certificate = tls ? { certificate: makeCertificate(work) } : {}
  const start = async (
    installation: Awaited<ReturnType<typeof kafkatsInstallation>>,
  ): Promise<RunningBroker> => {
    const dir = join(work, `root-${installation.side}`)
    installation.prepare(dir)
    const broker = await RunningBroker.start(installation, dir)
    bench.atEnd(async () => {
      await broker.end('SIGKILL')
      rmSync(dir, { recursive: true })
    })
    const load = loadOf({}, seconds)
    for (let i = 0; i < WARM_UPS; i++) await withPlaces(broker, (places) => load(broker, places))
    return broker
  }
  const ours = { ...certificate, settings: SETTINGS }
  const theirs = { ...certificate, settings: KAFKA_SETTINGS }
  const { classPath } = bench.peers.java
  return {
    kafka: await start(await kafkaInstallation(classPath, join(work, 'kafka'), theirs)),
    kafkats: await start(await kafkatsInstallation(KAFKATS, ours)),
  }
}

/** Prepares the batches once for all runs. */
function loadOf(
  producers: Producers,
  seconds: number,
): (broker: RunningBroker, places: readonly Place[]) => Promise<Sample> {
  const { connections = 10, recordBytes = 1000, acks = 1, compression = 'none' } = producers
  const records = producers.fillsBatches === true ? recordsPerBatch(recordBytes) : 1
  const now = BigInt(Date.now())
  const workload = new BenchWorkload({
    ...{ recordSize: recordBytes, recordsPerBatch: records, compression, now },
  })
  const batches = Array.from({ length: PARTITIONS }, () => workload.encodeBatch(now))
  return (broker, places) => {
    const frames = places.map(({ topic, partition }, i) => {
      const records = batches[i % batches.length] ?? null
      return frameOf(produceRequest(topic, [partition], { records, acks }))
    })
    const bytes = records * recordBytes
    return putLoad(broker, {
      ...{ connections, frames, recordBytes: bytes, seconds, mostBytes: MAX_BYTES },
    })
  }
}

let topics = 0

async function makePlaces(broker: RunningBroker, partitions: number): Promise<readonly Place[]> {
  const small = new BatchBuilder()
  small.append(BigInt(Date.now()), { key: null, value: Buffer.from('first') })
  const records = small.build() ?? Buffer.alloc(0)
  const places: Place[] = []
  while (places.length < partitions) {
    const topic = `topic-${topics++}`
    const count = Math.min(MAX_PARTITIONS, partitions - places.length)
    await createTopic(broker, topic, count)
    await firstBatches(broker, topic, { partitions: count, records })
    for (let partition = 0; partition < count; partition++) places.push({ topic, partition })
  }
  return places
}

/** New partitions for one run, which are deleted after it. */
async function withPlaces(
  broker: RunningBroker,
  run: (places: readonly Place[]) => Promise<Sample>,
): Promise<Sample> {
  const places = await makePlaces(broker, PARTITIONS)
  const sample = await run(places)
  for (const topic of new Set(places.map((place) => place.topic))) await deleteTopic(broker, topic)
  return sample
}
