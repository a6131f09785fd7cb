import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { ProducerIdAndEpoch } from '../../../src/server/transactions/transitions.ts'
import { isPrepared } from '../../../src/server/transactions/transaction.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'
import {
  committedOf,
  endingsOf,
  historyOf,
  resumed,
  type Produced,
} from '../../support/transaction-history.ts'
import { runs } from '../../support/part.ts'

const IDS = ['a', 'b'] as const
const PARTITIONS = 2
const TIMEOUT_MS = 1000

/** The newest producer most of the time. */
const who = fc.oneof({ weight: 5, arbitrary: fc.constant(0) }, { weight: 1, arbitrary: fc.nat(3) })

/** What a producer, a test or chance does next. `who` picks one of the producers that have ever begun with the id. */
const step = fc.oneof(
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('init' as const),
      id: fc.constantFrom(...IDS),
      knows: fc.boolean(),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('produce' as const),
      id: fc.constantFrom(...IDS),
      who,
      partition: fc.nat(PARTITIONS - 1),
      isOld: fc.boolean(),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('end' as const),
      id: fc.constantFrom(...IDS),
      who,
      outcome: fc.constantFrom('COMMIT' as const, 'ABORT' as const),
      isOld: fc.boolean(),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('wait' as const),
      ms: fc.nat(3 * TIMEOUT_MS),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('restart' as const) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('die' as const),
      after: fc.nat(4),
    }),
  },
)
/** Steps that every run begins with: a transaction over two partitions is open. */
const OPENING: readonly Step[] = [
  ...IDS.map((id) => ({ kind: 'init' as const, id, knows: false })),
  ...[0, 1].map((partition) => ({
    kind: 'produce' as const,
    id: 'a' as const,
    who: 0,
    partition,
    isOld: false,
  })),
]

/** A record arrives after the decision to commit, and before the marker. */
const BEFORE_MARKER: Step[] = [
  { kind: 'die', after: 1 },
  { kind: 'end', id: 'a', who: 0, outcome: 'COMMIT', isOld: true },
  { kind: 'die', after: 4 },
  { kind: 'produce', id: 'a', who: 0, partition: 0, isOld: true },
]

/** Steps that are tried while nothing can be written any more. */
const STEPS_WHILE_DEAD = 2

type Step = typeof step extends fc.Arbitrary<infer S> ? S : never

/** A producer as its client knows it: the newest first, those before it are fenced sooner or later. */
interface Client {
  producer: ProducerIdAndEpoch
  readonly sequences: Map<string, number>
}

class Run {
  readonly harness = new TransactionHarness({
    topics: { orders: PARTITIONS },
    config: { 'transaction.state.log.num.partitions': '1' },
  })
  readonly produced: Produced[] = []
  #stepsDead = 0
  readonly #clients = new Map<string, Client[]>(IDS.map((id) => [id, []]))

  apply(each: Step): void {
    const { harness } = this
    switch (each.kind) {
      case 'init':
        this.#init(each.id, each.knows)
        break
      case 'produce':
        this.#produce(each.id, each.who, each.partition, each.isOld)
        break
      case 'end':
        this.#end(each.id, each.who, each.outcome, each.isOld)
        break
      case 'wait':
        harness.clock.advance(each.ms)
        harness.coordinator.abortTimedOut()
        break
      case 'restart':
        this.restart()
        break
      case 'die':
        harness.replicas.left = each.after
    }
    if (harness.replicas.left > 0) this.#stepsDead = 0
    else if (++this.#stepsDead > STEPS_WHILE_DEAD) this.restart()
  }

  /** Another coordinator reads what this one has written, and finishes what it began. */
  restart(): void {
    const { harness } = this
    const last = IDS.map((id) => [id, historyOf(harness, id).at(-1)] as const)
    harness.restart()
    for (const [id, transaction] of last) {
      const expected = resumed(transaction ?? expect.fail(`${id} has no history`))
      expect(harness.coordinator.describe(id)).toMatchObject(expected)
    }
  }

  #init(id: string, knows: boolean): void {
    const clients = this.#clients.get(id) ?? []
    const expected = knows ? clients[0]?.producer : undefined
    const request = { transactionalId: id, timeoutMs: TIMEOUT_MS, expected }
    const answer = this.harness.coordinator.initProducerId(request)
    if (!('error' in answer)) clients.unshift({ producer: answer, sequences: new Map() })
  }

  #produce(id: string, who: number, partition: number, isOld: boolean): void {
    const { harness } = this
    const client = this.#clients.get(id)?.[who]
    if (client === undefined) return
    const { producer, sequences } = client
    const before = harness.coordinator.describe(id)
    if (isOld) {
      const partitions = new Map([['orders', new Set([partition])]])
      harness.coordinator.addPartitions(id, {
        ...producer,
        partitions,
        clientVersion: 0,
      })
    }
    const key = `${producer.producerEpoch}/${partition}`
    const baseSequence = sequences.get(key) ?? 0
    const value = `${id}${this.produced.length}`
    const to = { topic: 'orders', partition }
    const { producerState } = harness.partition(to.topic, partition).log
    const wasOpen = producerState.hasOngoingTransaction(producer.producerId, producer.producerEpoch)
    // As in Kafka, a log takes records into a transaction until the marker that ends it arrives.
    const isEnding = typeof before === 'object' && isPrepared(before)
    const ordinal = endingsOf(harness, id).length - (isEnding ? 1 : 0)
    const sent = { ...producer, baseSequence }
    const error = harness.produce(id, sent, to, value, {
      supportsEpochBump: !isOld,
    })
    if (error !== 'NONE') return
    if (isEnding) expect(wasOpen).toBe(true)
    else expect(before).toMatchObject(producer)
    sequences.set(key, baseSequence + 1)
    this.produced.push({ transactionalId: id, ordinal, value })
  }

  #end(id: string, who: number, outcome: 'COMMIT' | 'ABORT', isOld: boolean): void {
    const client = this.#clients.get(id)?.[who]
    if (client === undefined) return
    const clientVersion = isOld ? 0 : 2
    const request = { ...client.producer, outcome, clientVersion } as const
    const answer = this.harness.coordinator.endTransaction(id, request)
    if (!('error' in answer)) client.producer = answer
  }

  check(): void {
    const { harness } = this
    this.restart()
    for (const id of IDS) {
      harness.coordinator.timeOut(id)
      const states = historyOf(harness, id)
      for (const [i, { producerId, producerEpoch }] of states.entries()) {
        const before = states[i - 1]
        if (before === undefined) continue
        // An epoch never decreases, and no producer id returns.
        expect(producerId).toBeGreaterThanOrEqual(before.producerId)
        if (producerId === before.producerId) {
          expect(producerEpoch).toBeGreaterThanOrEqual(before.producerEpoch)
        }
      }
    }
    const partitions = Array.from({ length: PARTITIONS }, (_, index) => index)
    const seen = partitions.flatMap((index) => harness.values('orders', index, 'read_committed'))
    expect(seen.sort()).toEqual(committedOf(harness, this.produced))
    for (const index of partitions) {
      const { log } = harness.partition('orders', index)
      expect(log.lastStableOffset).toBe(log.logEndOffset)
    }
  }
}

it('whatever producers, clocks and crashes do, exactly what was committed is read', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), (steps) => {
      const run = new Run()
      try {
        for (const each of [...OPENING, ...steps]) run.apply(each)
        run.check()
      } finally {
        run.harness.close()
      }
    }),
    { numRuns: runs(15) + 1, examples: [[BEFORE_MARKER]] },
  )
})
