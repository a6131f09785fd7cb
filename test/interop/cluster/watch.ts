import { setTimeout as sleep } from 'node:timers/promises'
import { parseHostPort } from '../../../src/base/text/host-port.ts'
import { LIST_OFFSETS } from '../../../src/kafka/client/exchanges.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import {
  type ClusterImage,
  type ObservedMetadata,
  partitionStatesOf,
} from '../../../src/server/cluster-broker/observed-metadata.ts'
import type { Broker } from './broker.ts'

const POLL_MS = 300
/** Of ListOffsets: the high watermark. */
const LATEST = -1n

/** What a leader has said of one partition in one epoch. */
interface Reign {
  readonly leader: number
  first: bigint
  last: bigint
}

/**
 * Watches a cluster while it fails: one leader in each epoch, a high watermark that never falls, and in-sync replicas that are in
 * service. It asks the brokers themselves, also if nobody else can reach them.
 */
export class Watch {
  readonly #metadata: ObservedMetadata
  readonly #reigns = new Map<string, Map<number, Reign>>()
  readonly #problems = new Set<string>()
  readonly #asking: readonly Promise<void>[]
  #isClosed = false
  /** Answers of leaders that were compared. */
  answers = 0

  constructor(metadata: ObservedMetadata, brokers: readonly Broker[]) {
    this.#metadata = metadata
    metadata.publishTo((now) => void this.#look(now))
    metadata.follow()
    this.#asking = brokers.map((broker) => this.#ask(broker))
  }

  /** What was wrong since the last call. */
  problems(): readonly string[] {
    const found = [...this.#problems]
    this.#problems.clear()
    return found
  }

  /** Leaders may begin with less than they had: all of a partition's replicas have failed. */
  forget(): void {
    this.#reigns.clear()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#asking)
  }

  #look(now: ClusterImage): void {
    for (const { name } of now.image.topics.values()) {
      for (const [i, { isr, leader, leaderEpoch }] of partitionStatesOf(now, name).entries()) {
        if (leader < 0) continue
        const where = `${name}-${i} in epoch ${leaderEpoch}`
        if (!isr.includes(leader)) this.#problems.add(`${where}: leader ${leader} is not in sync`)
        const away = isr.filter((id) => now.brokers.get(id)?.fenced !== false)
        if (away.length > 0) this.#problems.add(`${where}: ${away.join()} in sync, but away`)
      }
    }
  }

  async #ask(broker: Broker): Promise<void> {
    let connection: NodeConnection | undefined
    while (!this.#isClosed) {
      await sleep(POLL_MS)
      try {
        connection ??= await NodeConnection.open(parseHostPort(broker.listener), {})
        await this.#askAll(broker, connection)
      } catch {
        // It is away, or paused.
        await connection?.close()
        connection = undefined
      }
    }
    await connection?.close()
  }

  async #askAll({ id }: Broker, connection: NodeConnection): Promise<void> {
    const { image } = this.#metadata.now
    const ids = new Map([...image.topics.values()].map(({ name, topicId }) => [name, topicId]))
    const { topics } = await connection.send(LIST_OFFSETS, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [...image.topics.values()].map(({ name }) => ({
        name,
        partitions: partitionStatesOf(this.#metadata.now, name).map((_, partitionIndex) => ({
          partitionIndex,
          currentLeaderEpoch: -1,
          timestamp: LATEST,
        })),
      })),
      timeoutMs: 0,
    })
    for (const { name, partitions } of topics) {
      for (const { errorCode, partitionIndex, offset = -1n, leaderEpoch = -1 } of partitions) {
        if (errorCode !== ERROR_CODES.NONE) continue
        this.answers++
        // A topic that was created again begins again.
        const where = `${name}-${partitionIndex} of ${ids.get(name)}`
        this.#compare(where, leaderEpoch, { leader: id, first: offset, last: offset })
      }
    }
  }

  #compare(where: string, epoch: number, said: Reign): void {
    const reigns = this.#reigns.get(where) ?? new Map<number, Reign>()
    this.#reigns.set(where, reigns)
    const known = reigns.get(epoch) ?? said
    reigns.set(epoch, known)
    const problem = (what: string): void =>
      void this.#problems.add(`${where}, epoch ${epoch}: ${what}`)
    if (known.leader !== said.leader) problem(`${known.leader} and ${said.leader} both lead`)
    if (said.last < known.last) problem(`high watermark ${said.last} after ${known.last}`)
    known.last = said.last
    if (said.first < known.first) known.first = said.first
    for (const [other, { first, last }] of reigns) {
      if (other < epoch && last > known.first) {
        problem(`high watermark ${known.first}, but ${last} in epoch ${other}`)
      }
      if (other > epoch && first < known.last) {
        problem(`high watermark ${known.last}, but ${first} in epoch ${other}`)
      }
    }
  }
}
