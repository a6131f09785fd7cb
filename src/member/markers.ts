import { isOfCluster } from '../client/following/following.ts'
import { errorName, type ErrorName } from '../error-codes.ts'
import type { WritableTxnMarker } from '../protocol/messages/write-txn-markers-request.ts'
import type { WritableTxnMarkerResult } from '../protocol/messages/write-txn-markers-response.ts'
import { coordinatorPartition } from '../server/groups/coordinator-partition.ts'
import { inSlices } from '../server/network/slices.ts'
import { TURNS } from '../server/network/turns.ts'
import type { ReplicaManager } from '../server/replicas/manager.ts'
import { partitionKey } from '../server/replicas/partition.ts'
import { eachInSteps, mapInSteps } from '../server/steps.ts'
import { TRANSACTIONS_TOPIC } from '../server/transactions/log.ts'
import type { WriteMarkers } from '../server/transactions/markers.ts'
import { areReplicated } from './coordinator-answers.ts'
import { WRITE_MARKERS } from './exchanges.ts'
import type { LeaderLinks } from './leader-links.ts'
import { type ClusterImage, partitionsOf } from './metadata.ts'

/** Of one request. A broker closes the connection above `kafkats.max.request.partitions`, which counts markers and topics, too. */
const PARTITIONS_AT_ONCE = 2000
const MARKING = { lane: TURNS.lane('markers') }

type Places = Parameters<WriteMarkers>[1]
/** By partition. */
type Errors = ReadonlyMap<string, ErrorName>

/**
 * Has the markers of transactions written by the leaders of their partitions, this broker among them. The record that prepares the transaction
 * is on all in-sync replicas before: another coordinator could decide otherwise.
 *
 * Kafka: coordinator/transaction/TransactionMarkerChannelManager.scala
 */
export function markersToLeaders(options: {
  readonly now: () => ClusterImage
  readonly links: LeaderLinks
  readonly replicas: ReplicaManager
}): WriteMarkers {
  const { now, links, replicas } = options
  const outboxes = new Map<number, Outbox>()
  const ask = async (
    leader: number,
    places: Places,
    marker: Marker,
    errors: Map<string, ErrorName>,
  ): Promise<void> => {
    let outbox = outboxes.get(leader)
    if (outbox === undefined) outboxes.set(leader, (outbox = new Outbox(links, leader)))
    // One piece after the other: an answer names a producer once.
    for (let from = 0; from < places.length; from += PARTITIONS_AT_ONCE) {
      const piece = places.slice(from, from + PARTITIONS_AT_ONCE)
      const topics = piece.map(({ topic, partition }) => {
        return { name: topic, partitionIndexes: [partition] }
      })
      const answered = await outbox.send({ ...marker, topics })
      for (const { topic, partition } of piece) {
        const key = partitionKey(topic, partition)
        const error = answered.get(key) ?? 'LEADER_NOT_AVAILABLE'
        // Not a deleted topic: the replica has moved, or its disk has failed.
        const isMoved = error === 'UNKNOWN_TOPIC_OR_PARTITION'
        errors.set(key, isMoved ? 'NOT_LEADER_OR_FOLLOWER' : error)
      }
    }
  }

  return async ({ transactionalId, clientVersion }, places, marker) => {
    const count = partitionsOf(now(), TRANSACTIONS_TOPIC).length
    const index = coordinatorPartition(transactionalId, Math.max(1, count))
    const partition = replicas.partition(TRANSACTIONS_TOPIC, index)
    if (typeof partition === 'string' || !(await areReplicated(replicas, [partition]))) {
      return places.map(() => 'COORDINATOR_NOT_AVAILABLE')
    }
    const byLeader = new Map<number, Places[number][]>()
    const sort = (place: Places[number]): void => {
      const leader = partitionsOf(now(), place.topic)[place.partition]?.leader
      if (leader === undefined) return
      const led = byLeader.get(leader) ?? []
      byLeader.set(leader, led)
      led.push(place)
    }
    await inSlices(MARKING, eachInSteps(places, sort))
    const { outcome, ...known } = marker
    const sent = { ...known, transactionResult: outcome === 'COMMIT' }
    const errors = new Map<string, ErrorName>()
    await Promise.all(
      Array.from(byLeader, ([leader, led]) =>
        ask(leader, led, { ...sent, transactionVersion: clientVersion }, errors),
      ),
    )
    // A topic that is not in the metadata has been deleted.
    const errorOf = ({ topic, partition: of }: Places[number]): ErrorName =>
      errors.get(partitionKey(topic, of)) ?? 'UNKNOWN_TOPIC_OR_PARTITION'
    return inSlices(MARKING, mapInSteps(places, errorOf))
  }
}

type Marker = Omit<WritableTxnMarker, 'topics'>

interface Waiting {
  readonly marker: WritableTxnMarker
  readonly answer: (errors: Errors) => void
  readonly fail: (error: unknown) => void
}

/** The markers for one broker. While a request is on its way, others gather for the next one. */
class Outbox {
  readonly #links: LeaderLinks
  readonly #brokerId: number
  readonly #waiting: Waiting[] = []
  #isAsking = false

  constructor(links: LeaderLinks, brokerId: number) {
    this.#links = links
    this.#brokerId = brokerId
  }

  /** @returns nothing for a partition without an answer */
  send(marker: WritableTxnMarker): Promise<Errors> {
    return new Promise((answer, fail) => {
      this.#waiting.push({ marker, answer, fail })
      if (!this.#isAsking) void this.#askForAll()
    })
  }

  async #askForAll(): Promise<void> {
    this.#isAsking = true
    while (this.#waiting.length > 0) {
      let count = 0
      const firstLeft = this.#waiting.findIndex(
        ({ marker }) => (count += marker.topics.length) > PARTITIONS_AT_ONCE,
      )
      const sent = this.#waiting.splice(0, firstLeft === -1 ? Infinity : firstLeft)
      const markers = sent.map(({ marker }) => marker)
      try {
        const answer = await this.#links.ask(this.#brokerId, WRITE_MARKERS, { markers })
        const errors = new Map(answer.markers.map((each) => [each.producerId, errorsOf(each)]))
        for (const each of sent) each.answer(errors.get(each.marker.producerId) ?? new Map())
      } catch (error) {
        for (const each of sent) {
          if (isOfCluster(error)) each.answer(new Map())
          else each.fail(error)
        }
      }
    }
    this.#isAsking = false
  }
}

function errorsOf({ topics }: WritableTxnMarkerResult): Errors {
  return new Map(
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, errorCode }) => [
        partitionKey(name, partitionIndex),
        errorName(errorCode),
      ]),
    ),
  )
}
