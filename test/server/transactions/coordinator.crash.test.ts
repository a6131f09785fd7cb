import { afterEach, expect, it } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import type { ProducerIdAndEpoch } from '../../../src/server/transactions/transitions.ts'
import { isTaken } from '../../support/part.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'
import {
  committedOf,
  endingsOf,
  historyOf,
  resumed,
  type Produced,
} from '../../support/transaction-history.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { fetchOffsets } from '../../support/whole-steps.ts'

const opened: TransactionHarness[] = []
afterEach(() => {
  for (const each of opened.splice(0)) each.close()
})

const IDS = ['new', 'old', 'late', 'fenced'] as const
const GROUP = 'g'

/** Transactions of every kind, one after the other; after the death of the process nothing of it is written. */
class Session {
  readonly harness = new TransactionHarness({ topics: { orders: 3 } })
  readonly produced: Produced[] = []
  readonly offsets: { readonly id: string; readonly ordinal: number; readonly offset: bigint }[] =
    []
  readonly #sequences = new Map<string, number>()

  constructor() {
    opened.push(this.harness)
  }

  run(): void {
    this.#commitOverPartitions()
    this.#commitOfAnOlderClient()
    this.#abortAndCommitAgain()
    this.#timeout()
    this.#fence()
  }

  #begin(id: string): ProducerIdAndEpoch | undefined {
    const answer = this.harness.coordinator.initProducerId({
      transactionalId: id,
      timeoutMs: 1000,
      expected: undefined,
    })
    return 'error' in answer ? undefined : answer
  }

  #send(id: string, producer: ProducerIdAndEpoch, partition: number, isOld = false): void {
    const key = `${producer.producerId}/${producer.producerEpoch}/${partition}`
    const baseSequence = this.#sequences.get(key) ?? 0
    const value = `${id}-${this.produced.length}`
    const ordinal = endingsOf(this.harness, id).length
    const sent = { ...producer, baseSequence }
    const to = { topic: 'orders', partition }
    const error = this.harness.produce(id, sent, to, value, { supportsEpochBump: !isOld })
    if (error !== 'NONE') return
    this.#sequences.set(key, baseSequence + 1)
    this.produced.push({ transactionalId: id, ordinal, value })
  }

  #sendOffset(id: string, producer: ProducerIdAndEpoch, offset: bigint): void {
    const { harness } = this
    const ordinal = endingsOf(harness, id).length
    const partition = harness.partition(OFFSETS_TOPIC, harness.groups.partitionFor(GROUP))
    const request = { ...producer, transactionalId: id }
    const error = harness.verify(request, { partition, baseSequence: -1 }, true)
    if (error !== 'NONE') return
    const outcome = runToCompletion(
      harness.groups.commitTransactionalOffsets({
        ...producer,
        groupId: GROUP,
        memberId: '',
        groupInstanceId: null,
        generation: -1,
        apiVersion: 5,
        offsets: [
          {
            topic: 'orders',
            partition: 0,
            offset,
            leaderEpoch: -1,
            metadata: '',
            topicId: ZERO_UUID,
          },
        ],
      }),
    )
    if (typeof outcome !== 'string') this.offsets.push({ id, ordinal, offset })
  }

  #end(
    id: string,
    producer: ProducerIdAndEpoch,
    outcome: 'COMMIT' | 'ABORT',
    isOld = false,
  ): ProducerIdAndEpoch | undefined {
    const clientVersion = isOld ? 0 : 2
    const request = { ...producer, outcome, clientVersion } as const
    const answer = this.harness.coordinator.endTransaction(id, request)
    return 'error' in answer ? undefined : answer
  }

  #commitOverPartitions(): void {
    const producer = this.#begin('new')
    if (producer === undefined) return
    for (const partition of [0, 1, 0]) this.#send('new', producer, partition)
    this.#sendOffset('new', producer, 5n)
    const next = this.#end('new', producer, 'COMMIT')
    if (next === undefined) return
    this.#send('new', next, 2)
    this.#sendOffset('new', next, 6n)
    this.#end('new', next, 'COMMIT')
  }

  #commitOfAnOlderClient(): void {
    const producer = this.#begin('old')
    if (producer === undefined) return
    this.harness.coordinator.addPartitions('old', {
      ...producer,
      partitions: new Map([['orders', new Set([0, 2])]]),
      clientVersion: 0,
    })
    for (const partition of [0, 2]) this.#send('old', producer, partition, true)
    this.#end('old', producer, 'COMMIT', true)
  }

  #abortAndCommitAgain(): void {
    const producer = this.#begin('new')
    if (producer === undefined) return
    this.#send('new', producer, 1)
    this.#sendOffset('new', producer, 7n)
    const next = this.#end('new', producer, 'ABORT')
    if (next === undefined) return
    this.#send('new', next, 1)
    this.#end('new', next, 'COMMIT')
  }

  #timeout(): void {
    const producer = this.#begin('late')
    if (producer === undefined) return
    this.#send('late', producer, 2)
    this.harness.clock.set(this.harness.clock.now() + 2000)
    this.harness.coordinator.abortTimedOut()
  }

  #fence(): void {
    const producer = this.#begin('fenced')
    if (producer === undefined) return
    this.#send('fenced', producer, 0)
    this.#begin('fenced')
    const next = this.#begin('fenced')
    if (next !== undefined) this.#send('fenced', next, 0)
  }

  /** What a coordinator makes of it that reads the logs afterwards. */
  check(when: string): void {
    const { harness } = this
    const last = new Map(IDS.map((id) => [id, historyOf(harness, id).at(-1)]))
    harness.restart()
    for (const [id, transaction] of last) {
      const found = harness.coordinator.describe(id)
      if (transaction === undefined) expect(found, `${id} ${when}`).toBeUndefined()
      else expect(found, `${id} ${when}`).toMatchObject(resumed(transaction))
      harness.coordinator.timeOut(id)
    }
    const seen = [0, 1, 2].flatMap((index) => harness.values('orders', index, 'read_committed'))
    expect(seen.sort(), when).toEqual(committedOf(harness, this.produced))
    for (const index of [0, 1, 2]) {
      const { log } = harness.partition('orders', index)
      expect(log.lastStableOffset, when).toBe(log.logEndOffset)
    }
    const committed = this.offsets.filter(
      ({ id, ordinal }) => endingsOf(harness, id)[ordinal] === 'PrepareCommit',
    )
    expect(
      fetchOffsets(harness.groups, GROUP, [{ topic: 'orders', partition: 0 }], true),
      when,
    ).toMatchObject([{ error: 'NONE', offset: committed.at(-1)?.offset ?? -1n }])
  }
}

it('a coordinator that is killed before any append is followed by one that finishes what it began', () => {
  const whole = new Session()
  whole.run()
  const { count } = whole.harness.replicas
  whole.check('at the end')
  expect(whole.produced.length).toBe(11)
  expect(committedOf(whole.harness, whole.produced).length).toBe(7)
  for (let left = 0; left < count; left++) {
    if (!isTaken(left, 4)) continue
    const session = new Session()
    session.harness.replicas.left = left
    session.run()
    expect(session.harness.replicas.count).toBe(left)
    session.check(`after ${left} of ${count} appends`)
    session.harness.close()
    opened.pop()
  }
}, 120_000)
