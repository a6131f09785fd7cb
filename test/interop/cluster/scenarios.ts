import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { partitionStatesOf } from '../../../src/server/cluster-broker/observed-metadata.ts'
import { deleteTopic, electPreferred, reassign } from './admin.ts'
import type { Broker, Program } from './broker.ts'
import { LIBFAKETIME } from './clock.ts'
import { namesOf, type LoadTopics } from './load.ts'
import type { Trouble } from '../../support/kafka/network.ts'
import { type Stage, until } from './stage.ts'

export interface Scenario {
  readonly about: string
  /** All replicas may fail at once, so that only the replicas are compared, not what clients know. */
  readonly isUnclean?: boolean
  /** It needs a broker or a controller of Kafka. */
  readonly needsKafka?: boolean
  /** Lets something fail and work again. */
  readonly round: (stage: Stage, topics: LoadTopics, round: number) => Promise<void>
}

/** A broker that leads or follows a partition; each broker is the leader of one if all is well. */
function brokerIn(stage: Stage, role: 'follower' | 'leader', topic: string, round: number): Broker {
  const leader = stage.leaderOf(topic, round % stage.brokers.length)
  if (leader !== undefined && role === 'leader') return leader
  const others = stage.brokers.filter((broker) => broker !== leader)
  return others[round % others.length] ?? stage.pick(stage.brokers)
}

async function crash(stage: Stage, broker: Broker, why = ''): Promise<void> {
  stage.fault(`kill -9 of ${broker.name}${why}`)
  await broker.kill()
}

async function paused(stage: Stage, broker: Broker, ms: number, why = ''): Promise<void> {
  stage.fault(`${broker.name} is stopped by SIGSTOP for ${Math.round(ms)} ms${why}`)
  broker.pause()
  await sleep(ms)
  broker.resume()
}

async function troubled(stage: Stage, trouble: Trouble, ms: number): Promise<void> {
  const { effect, from, to } = trouble
  const what = typeof effect === 'object' ? `late by ${effect.delayMs} ms` : `without ${effect}`
  const between = `from ${from ?? 'all'} to ${to ?? 'all'}`
  stage.fault(`connections ${between}: ${effect === 'cut' ? 'cut' : what}, ${Math.round(ms)} ms`)
  const end = stage.network.begin(trouble)
  await sleep(ms)
  end()
}

/** Nothing can be written to files any more, as on a full disk; Kafka and kafkats end then. */
async function fillDisk(stage: Stage, broker: Broker): Promise<void> {
  stage.fault(`no more space for ${broker.name}`)
  await promisify(execFile)('prlimit', ['--pid', String(broker.pid), '--fsize=0:'])
  await broker.ended()
}

const CLOCKS: Scenario = {
  about: 'the clock of a kafkats jumps by up to an hour, and back',
  round: async (stage) => {
    const broker = stage.pick(stage.brokers.filter(({ program }) => program === 'kafkats'))
    const seconds = Math.round((stage.random() - 0.5) * 7200)
    stage.fault(`the clock of ${broker.name} jumps by ${seconds} s`)
    broker.clock.set(seconds)
    await stage.moment(stage.beyondSessionMs)
    stage.fault(`the clock of ${broker.name} jumps back`)
    broker.clock.set(0)
  },
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  leaders: {
    about: 'a leader dies or stops, time and again',
    round: async (stage, { plain }, round) => {
      const broker = brokerIn(stage, 'leader', plain, round)
      if (round % 3 === 2) {
        stage.fault(`orderly stop of ${broker.name}, which leads`)
        await broker.stop()
      } else await crash(stage, broker, ', which leads')
      await stage.moment(stage.beyondSessionMs)
      await broker.start()
    },
  },
  followers: {
    about: 'a follower dies or stops',
    round: async (stage, { plain }, round) => {
      const broker = brokerIn(stage, 'follower', plain, round)
      await crash(stage, broker, ', which follows')
      await stage.moment(stage.beyondSessionMs)
      await broker.start()
    },
  },
  controllers: {
    about: 'the active controller dies; of three, two',
    needsKafka: true,
    round: async (stage, _, round) => {
      const { controllers } = stage.cluster
      const active = stage.controller ?? stage.pick(controllers)
      const others = controllers.filter((node) => node !== active)
      const dead = round % 3 === 2 ? [active, ...others.slice(1)] : [active]
      stage.fault(`kill -9 of controller ${dead.map(({ id }) => id).join(' and ')}`)
      await Promise.all(dead.map(({ node }) => node.kill()))
      await stage.moment(stage.beyondSessionMs)
      await Promise.all(dead.map(({ node }) => node.start()))
    },
  },
  pauses: {
    about: 'a leader or a follower does not run for a while, beyond its session too',
    round: async (stage, { ledger }, round) => {
      const role = round % 2 === 0 ? 'leader' : 'follower'
      const broker = brokerIn(stage, role, ledger, round >> 1)
      const ms = stage.random() * 2 * stage.beyondSessionMs
      await paused(stage, broker, ms, `, a ${role}`)
    },
  },
  links: {
    about: 'connections are cut, hold back requests or answers, or are slow',
    round: async (stage, _, round) => {
      const { id } = stage.pick(stage.brokers)
      const effect = (['cut', 'requests', 'answers', { delayMs: 200 }] as const)[round % 4] ?? 'cut'
      const side = stage.random() < 0.5 ? { from: id } : { to: id }
      await troubled(stage, { ...side, effect }, stage.random() * 2 * stage.beyondSessionMs)
    },
  },
  'stale-leaders': {
    about: 'a leader cannot reach the controllers, which choose another one, and goes on',
    round: async (stage, { plain }, round) => {
      const broker = brokerIn(stage, 'leader', plain, round)
      const effect = round % 2 === 0 ? 'cut' : 'requests'
      stage.fault(`${broker.name} leads without its controllers: ${effect}`)
      const ends = stage.controllerIds.map((id) =>
        stage.network.begin({ from: broker.id, to: id, effect }),
      )
      await sleep(stage.beyondSessionMs + stage.random() * stage.beyondSessionMs)
      for (const end of ends) end()
    },
  },
  moves: {
    about: 'partitions change their replicas and leaders all the time, and brokers die meanwhile',
    round: async (stage, topics, round) => {
      const ids = stage.brokers.map(({ id }) => id)
      const before = namesOf(topics)
      for (let n = 0; n < 8; n++) {
        const topic = stage.pick(before)
        const partition = Math.floor(stage.random() * ids.length)
        const first = Math.floor(stage.random() * ids.length)
        const turned = [...ids.slice(first), ...ids.slice(0, first)]
        const replicas = turned.slice(
          0,
          stage.random() < 0.5 ? ids.length : Math.max(1, ids.length - 1),
        )
        stage.change(`${topic}-${partition} moves to ${replicas.join()}`)
        await reassign(stage.bootstrap, topic, partition, replicas).catch(() => undefined)
        await sleep(500)
        if (n === 3 && round % 2 === 0) {
          const broker = stage.pick(stage.brokers)
          await crash(stage, broker, ' during reassignments')
          await broker.start()
        }
        if (n % 4 === 3) await electPreferred(stage.bootstrap).catch(() => undefined)
      }
      // A replica that is away would keep its directory.
      for (const topic of before) {
        for (const [partition, { replicas }] of partitionStatesOf(stage.now, topic).entries()) {
          const all = [...replicas, ...ids.filter((id) => !replicas.includes(id))]
          await until(`${topic}-${partition} moves to ${all.join()}`, async () => {
            const error = await reassign(stage.bootstrap, topic, partition, all)
            return error === 'NONE'
          })
        }
      }
    },
  },
  topics: {
    about: 'a topic is deleted and created again under the same name, while a broker dies',
    round: async (stage, _, round) => {
      const name = 'again'
      const broker = brokerIn(stage, 'leader', name, round)
      if (partitionStatesOf(stage.now, name).length > 0) {
        if (round % 2 === 1) await crash(stage, broker, `, which leads a partition of ${name}`)
        stage.change(`${name} is deleted`)
        await deleteTopic(stage.bootstrap, name)
        await until(`${name} is gone`, () => !stage.now.image.topics.has(name))
      }
      stage.change(`${name} is created`)
      await stage.createTopic(name)
      if (broker.pid === undefined) await broker.start()
    },
  },
  disks: {
    about: 'a disk is full: the broker ends, and starts when there is space',
    round: async (stage, { plain }, round) => {
      const broker = brokerIn(stage, 'leader', plain, round)
      await fillDisk(stage, broker)
      await stage.moment(stage.beyondSessionMs)
      await broker.start()
    },
  },
  'new-brokers': {
    about: 'a broker comes back long after, or with an empty disk',
    round: async (stage, _, round) => {
      const broker = stage.brokers[round % stage.brokers.length] ?? stage.pick(stage.brokers)
      await broker.stop()
      stage.fault(`${broker.name} is away, and returns ${round % 2 === 0 ? 'empty' : 'late'}`)
      if (round % 2 === 0) broker.empty()
      await sleep(stage.beyondSessionMs)
      await broker.start()
    },
  },
  coordinators: {
    about: 'coordinators of groups and transactions die while a topic is copied exactly once',
    round: async (stage, _, round) => {
      const topic = round % 2 === 0 ? '__transaction_state' : '__consumer_offsets'
      const broker = brokerIn(stage, 'leader', topic, round >> 1)
      await crash(stage, broker, `, which leads a partition of ${topic}`)
      await stage.moment(stage.withinSessionMs)
      await broker.start()
    },
  },
  replacement: {
    about: 'Kafka continues on the directory of kafkats, and the other way round',
    needsKafka: true,
    round: async (stage, _, round) => {
      const broker = stage.brokers[round % stage.brokers.length] ?? stage.pick(stage.brokers)
      const program: Program = broker.program === 'kafka' ? 'kafkats' : 'kafka'
      const isCrash = round % 2 === 1
      stage.fault(
        `${broker.name} is ${isCrash ? 'killed' : 'stopped'}, and ${program} starts in its place`,
      )
      await (isCrash ? broker.kill() : broker.stop())
      await broker.start(program)
    },
  },
  ...(LIBFAKETIME !== undefined && { clocks: CLOCKS }),
  unclean: {
    about: 'all brokers die, and return one by one',
    isUnclean: true,
    round: async (stage) => {
      const order = [...stage.brokers].sort(() => stage.random() - 0.5)
      for (const broker of order) {
        await crash(stage, broker)
        await stage.moment(stage.beyondSessionMs)
      }
      for (const broker of order.sort(() => stage.random() - 0.5)) {
        await broker.start()
        await stage.moment(stage.withinSessionMs)
      }
    },
  },
}
