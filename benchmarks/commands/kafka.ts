import { join } from 'node:path'
import { kafkaClassPath } from '../peers/machine.ts'
import { kafkaInstallation, RunningBroker } from '../serve/brokers.ts'
import { createTopic } from '../serve/probe.ts'
import { type Inputs, run } from './inputs.ts'

/** Kafka's JVM compiles its hot paths during the first runs of a producer, so these are not measured. */
const WARM_UP_RUNS = 3

/** The options with which kcat writes each kind of batch. */
const BATCHINGS = {
  full: ['-X', 'batch.size=16384'],
  single: ['-X', 'batch.num.messages=1'],
  lz4: ['-X', 'batch.num.messages=7', '-z', 'lz4'],
  zstd: ['-X', 'batch.num.messages=7', '-z', 'zstd'],
  'full-zstd': ['-X', 'batch.size=16384', '-z', 'zstd'],
} as const

export type Batching = keyof typeof BATCHINGS

export interface Topic {
  readonly name: string
  readonly bootstrap: string
  /** The arguments that name the broker and the topic for kcat. */
  readonly args: readonly string[]
  /** The broker's directory of the first partition. */
  readonly partition: string
}

/** A Kafka on loopback, which starts when a row first asks for a topic. Stop it. */
export class Kafka {
  readonly #dir: string
  readonly #inputs: Inputs
  readonly #filled = new Map<string, Topic>()
  #broker: RunningBroker | undefined
  #other: Kafka | undefined
  #topicCount = 0

  constructor(dir: string, inputs: Inputs) {
    this.#dir = dir
    this.#inputs = inputs
  }

  /** A second cluster, which stops with this one. */
  get other(): Kafka {
    return (this.#other ??= new Kafka(join(this.#dir, 'other'), this.#inputs))
  }

  /** A new topic. */
  async empty(partitions = 1): Promise<Topic> {
    const broker = this.#broker ?? (await this.#start())
    const name = `orders${this.#topicCount++}`
    await createTopic(broker, name, partitions)
    const { bootstrap } = broker
    const partition = join(this.#dir, 'data', `${name}-0`)
    return { name, bootstrap, args: ['-b', bootstrap, '-t', name], partition }
  }

  /** A topic into which kcat has written the lines, so many times. Rows share it, so they must not change it. */
  async filled(batching: Batching, partitions = 1, times = 1): Promise<Topic> {
    const key = `${batching} ${partitions} ${times}`
    let topic = this.#filled.get(key)
    if (topic === undefined) {
      topic = await this.empty(partitions)
      for (let n = 0; n < times; n++) this.#fill(topic, BATCHINGS[batching])
      run(['kcat', '-C', '-q', '-e', ...topic.args])
      this.#filled.set(key, topic)
    }
    return topic
  }

  async stop(): Promise<void> {
    await this.#other?.stop()
    await this.#broker?.end('SIGKILL')
  }

  async #start(): Promise<RunningBroker> {
    const installation = await kafkaInstallation(kafkaClassPath(), this.#dir)
    installation.prepare(join(this.#dir, 'data'))
    this.#broker = await RunningBroker.start(installation, join(this.#dir, 'data'))
    for (let round = 0; round < WARM_UP_RUNS; round++) this.#fill(await this.empty(), [])
    return this.#broker
  }

  #fill(topic: Topic, options: readonly string[]): void {
    run([...producing(topic), ...options, '-l', this.#inputs.lines])
  }
}

/** The command with which kcat sends the lines on its stdin to a topic. */
export function producing(topic: Topic): string[] {
  return ['kcat', '-P', ...topic.args, '-K', '\t']
}
