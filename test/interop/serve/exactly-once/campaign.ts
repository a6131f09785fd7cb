import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { committedIn } from '../../../support/committed.ts'
import { freePort } from '../../../support/kafka/free-port.ts'
import { callJson, errorsOf, type JsonObject } from '../../../support/protocol/json-requests.ts'
import { RawClient } from '../../../support/server/raw-client.ts'
import {
  findCopiers,
  librdkafkaCommand,
  type ClientName,
  type Copier,
  type Protocol,
} from '../../clients/copiers.ts'

/**
 * Clients that copy a topic in transactions, as consumer groups, while members and the broker are killed. Each copy must be
 * what its source is: nothing lost, doubled or in another order.
 */
const PARTITIONS = 4
const SOURCE = 'source'
const CATCH_UP_MS = 60_000
const KAFKATS = fileURLToPath(new URL('../../../../bin/dev.js', import.meta.url))

interface Group {
  /** Its copy is in the topic `copy-NAME`. */
  readonly name: string
  readonly protocol: Protocol
  readonly clients: readonly ClientName[]
}

const GROUPS = (['classic', 'consumer'] as const).flatMap((protocol): Group[] => [
  { name: protocol, protocol, clients: ['java', 'librdkafka', 'franz-go'] },
  // It keeps others from its partitions in a way of its own.
  { name: `platformatic-${protocol}`, protocol, clients: ['platformatic', 'platformatic'] },
])

type Victim = ClientName | 'broker'

/** Who is killed in a round, in turn: the broker, or a client's first member in each group. */
const VICTIMS: readonly (readonly Victim[])[] = [
  ['broker', 'java', 'librdkafka'],
  ['broker', 'franz-go', 'platformatic'],
  ['broker'],
  ['java'],
  ['librdkafka', 'platformatic'],
  ['broker', 'java', 'platformatic'],
  ['franz-go'],
  ['java', 'librdkafka'],
  ['broker', 'librdkafka', 'franz-go'],
]

export interface CampaignOptions {
  /** The log directory; it must not exist. */
  readonly dir: string
  readonly rounds: number
  /** From 0 up to 1. */
  readonly random: () => number
  readonly tell: (line: string) => void
}

export interface CampaignResult {
  /** In each copy. */
  readonly records: number
  /** How often the broker and each client were killed. */
  readonly kills: ReadonlyMap<Victim, number>
}

function kill(child: ChildProcess, signal: NodeJS.Signals): Promise<unknown> {
  if (child.exitCode !== null || child.signalCode !== null) {
    return Promise.reject(new Error(`${child.spawnargs.join(' ')} had ended by itself`))
  }
  const ended = once(child, 'exit')
  child.kill(signal)
  return ended
}

export class ExactlyOnceCampaign {
  readonly #options: CampaignOptions
  readonly #port: number
  readonly #copiers: ReadonlyMap<ClientName, Copier>
  readonly #running = new Map<string, ChildProcess>()
  readonly #kills = new Map<Victim, number>()

  private constructor(
    options: CampaignOptions,
    port: number,
    copiers: ReadonlyMap<ClientName, Copier>,
  ) {
    this.#options = options
    this.#port = port
    this.#copiers = copiers
  }

  /** Rejects at the first thing that is wrong, and leaves the directory. */
  static async run(options: CampaignOptions): Promise<CampaignResult> {
    const campaign = new ExactlyOnceCampaign(options, await freePort(), await findCopiers())
    const end = (): void => {
      for (const child of campaign.#running.values()) child.kill('SIGKILL')
    }
    process.once('exit', end)
    try {
      return await campaign.#run()
    } finally {
      end()
      process.off('exit', end)
    }
  }

  async #run(): Promise<CampaignResult> {
    const { rounds, random, tell } = this.#options
    await this.#serve()
    const feed = ['feed', this.#bootstrap, SOURCE, String(PARTITIONS)]
    this.#start('feeder', [...(await librdkafkaCommand()), ...feed])
    await this.#commitStart()
    for (const group of GROUPS) {
      for (const index of group.clients.keys()) this.#copy(group, index)
    }
    await this.#caughtUp()
    for (let round = 0; round < rounds; round++) {
      const victims = (VICTIMS[round % VICTIMS.length] ?? []).filter(
        (victim) => victim === 'broker' || this.#copiers.has(victim),
      )
      const began = performance.now()
      await sleep(random() * 2000)
      await this.#killAll(victims)
      if (victims.includes('broker')) this.#check()
      await sleep(random() ** 2 * 2000)
      if (victims.includes('broker')) await this.#serve()
      for (const [group, index] of membersOf(victims)) this.#copy(group, index)
      const offset = await this.#caughtUp()
      const seconds = ((performance.now() - began) / 1000).toFixed(1)
      tell(`round ${round + 1}: killed ${victims.join(', ')}; ${offset} records, ${seconds} s`)
    }
    await kill(this.#take('feeder'), 'SIGTERM')
    await this.#caughtUp()
    for (const name of [...this.#running.keys()]) {
      if (name !== 'broker') await kill(this.#take(name), 'SIGKILL')
    }
    await kill(this.#take('broker'), 'SIGTERM')
    return { records: this.#check(true), kills: this.#kills }
  }

  get #bootstrap(): string {
    return `127.0.0.1:${this.#port}`
  }

  #start(name: string, [command = '', ...args]: readonly string[]): ChildProcess {
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      if (process.env['CAMPAIGN_LOG'] !== undefined)
        this.#options.tell(`${name}: ${text.trimEnd()}`)
    })
    this.#running.set(name, child)
    return child
  }

  #take(name: string): ChildProcess {
    const child = this.#running.get(name)
    if (child === undefined) throw new Error(`there is no ${name}`)
    this.#running.delete(name)
    return child
  }

  async #serve(): Promise<void> {
    const { dir } = this.#options
    const settings = {
      'offsets.topic.num.partitions': 2,
      'transaction.state.log.num.partitions': 2,
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': 1000,
      'group.consumer.min.session.timeout.ms': 6000,
      'group.consumer.session.timeout.ms': 6000,
      'group.consumer.heartbeat.interval.ms': 1000,
      'group.consumer.min.heartbeat.interval.ms': 1000,
    }
    const topics = [SOURCE, ...GROUPS.map(({ name }) => `copy-${name}`)]
    const broker = this.#start('broker', [
      ...[process.execPath, KAFKATS, 'serve', dir, '--listen', this.#bootstrap],
      ...topics.flatMap((topic) => ['--topic', `${topic}:${PARTITIONS}`]),
      ...Object.entries(settings).flatMap(([name, value]) => [
        '--broker-config',
        `${name}=${value}`,
      ]),
    ])
    const listening = once(broker.stdout ?? broker, 'data')
    const ended = once(broker, 'exit').then(() => Promise.reject(new Error('serve ended')))
    await Promise.race([listening, ended])
  }

  /** Copiers of a group without an offset end, so that one that is lost is seen. */
  async #commitStart(): Promise<void> {
    const client = await RawClient.connect(this.#port)
    try {
      const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => {
        return { partitionIndex, committedOffset: 0, committedMetadata: '' }
      })
      for (const { name } of GROUPS) {
        const groupId = `copiers-${name}`
        await callJson(client, 'FindCoordinator', 3, { keyType: 0, key: groupId })
        const request = { groupId, topics: [{ name: SOURCE, partitions }] }
        const errors = errorsOf(await callJson(client, 'OffsetCommit', 8, request))
        const error = [...errors.values()].find((code) => code !== 0)
        if (error !== undefined) throw new Error(`${groupId}: error ${error} for the first offsets`)
      }
    } finally {
      client.close()
    }
  }

  /** Starts a member of a group, unless its client is missing here. */
  #copy(group: Group, index: number): void {
    const client = group.clients[index]
    const copier = client === undefined ? undefined : this.#copiers.get(client)
    if (copier === undefined) return
    const { name, protocol } = group
    const id = idOf(group, index)
    const rest = [this.#bootstrap, id, `copiers-${name}`, protocol, SOURCE, `copy-${name}`]
    const child = this.#start(id, [...copier(protocol), ...rest])
    child.once('exit', (_, signal) => {
      const hung = signal === 'SIGALRM' && this.#running.get(id) === child
      if (!hung) return
      this.#options.tell(`${id} hung and is started again`)
      this.#copy(group, index)
    })
  }

  async #killAll(victims: readonly Victim[]): Promise<void> {
    const names = membersOf(victims).map(([group, index]) => idOf(group, index))
    if (victims.includes('broker')) names.push('broker')
    await Promise.all(names.map((name) => kill(this.#take(name), 'SIGKILL')))
    for (const victim of victims) this.#kills.set(victim, (this.#kills.get(victim) ?? 0) + 1)
  }

  /** Waits until all groups have copied what the source has now. @returns the records in it, at least one in each partition */
  async #caughtUp(): Promise<number> {
    const client = await RawClient.connect(this.#port)
    try {
      const until = Date.now() + CATCH_UP_MS
      const indexes = Array.from({ length: PARTITIONS }, (_, i) => i)
      let ends = await endsOf(client, indexes)
      while (ends.includes(0)) {
        if (Date.now() > until) throw new Error(`${SOURCE}: ends at ${ends.join(', ')}`)
        await sleep(100)
        ends = await endsOf(client, indexes)
      }
      for (const { name } of GROUPS) {
        const request = {
          groupId: `copiers-${name}`,
          topics: [{ name: SOURCE, partitionIndexes: indexes }],
        }
        for (;;) {
          const committed = byPartition(
            await callJson(client, 'OffsetFetch', 7, request),
            'committedOffset',
          )
          if (ends.every((end, i) => (committed[i] ?? 0) >= end)) break
          if (Date.now() > until) {
            throw new Error(`${name}: at ${committed.join(', ')} instead of ${ends.join(', ')}`)
          }
          await sleep(100)
        }
      }
      return ends.reduce((sum, end) => sum + end, 0)
    } finally {
      client.close()
    }
  }

  #valuesOf(topic: string, partition: number): string[] {
    return committedIn(join(this.#options.dir, `${topic}-${partition}`)).map(({ value }) => value)
  }

  /**
   * Looks at the directory of a broker that does not run.
   * @param isWhole all that is in the source must have been copied
   * @returns the records in the source
   */
  #check(isWhole = false): number {
    const { dir } = this.#options
    const verify = spawnSync(process.execPath, [KAFKATS, 'verify', dir], { encoding: 'utf8' })
    if (verify.status !== 0) throw new Error(`verify: ${verify.status}\n${verify.stdout}`)
    let records = 0
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const source = this.#valuesOf(SOURCE, partition)
      const unlike = source.findIndex((value, i) => value !== String(i))
      if (unlike >= 0) throw new Error(`${SOURCE}-${partition}: ${source[unlike]} at ${unlike}`)
      for (const { name } of GROUPS) {
        const topic = `copy-${name}`
        const copy = this.#valuesOf(topic, partition)
        const wrong = copy.findIndex((value, i) => value !== source[i])
        if (wrong >= 0) {
          throw new Error(`${topic}-${partition}: ${copy[wrong]} instead of ${source[wrong]}`)
        }
        if (isWhole && copy.length !== source.length) {
          throw new Error(`${topic}-${partition}: ${copy.length} of ${source.length} records`)
        }
      }
      records += source.length
    }
    return records
  }
}

function idOf({ name, clients }: Group, index: number): string {
  return `${name}-${index}-${clients[index]}`
}

/** The first member of each group that is one of these clients. */
function membersOf(victims: readonly Victim[]): (readonly [Group, number])[] {
  return GROUPS.flatMap((group) =>
    victims
      .map((victim) => group.clients.findIndex((client) => client === victim))
      .filter((index) => index >= 0)
      .map((index) => [group, index] as const),
  )
}

async function endsOf(client: RawClient, partitions: readonly number[]): Promise<number[]> {
  const latest = { currentLeaderEpoch: -1, timestamp: -1 }
  const topic = {
    name: SOURCE,
    partitions: partitions.map((partitionIndex) => ({ partitionIndex, ...latest })),
  }
  const request = { replicaId: -1, isolationLevel: 0, topics: [topic] }
  return byPartition(await callJson(client, 'ListOffsets', 5, request), 'offset')
}

/** A field of each partition in a response, by the partition's number. */
function byPartition(response: JsonObject, field: string): number[] {
  const [topic] = response['topics'] as readonly { readonly partitions: readonly JsonObject[] }[]
  const values: number[] = []
  for (const each of topic?.partitions ?? []) {
    values[Number(each['partitionIndex'])] = Number(each[field])
  }
  return values
}
