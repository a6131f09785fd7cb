import { spawn, type ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { endWithUs } from '../../support/kafka/guard.ts'
import { KafkaOracle, type OracleAnswer } from '../../support/kafka/oracle.ts'
import { findCopiers, type ClientName } from '../clients/copiers.ts'
import { type Stage, until } from './stage.ts'

/**
 * The topics of one load, with as many partitions as there are brokers: idempotent producers write `plain`, groups copy it in
 * transactions, and `ledger` has transactions that are committed or aborted.
 */
export interface LoadTopics {
  readonly plain: string
  readonly ledger: string
  /** One for each client that copies, Java's first. */
  readonly copies: readonly string[]
}

/** What a load and the check of its clients need of a cluster. */
export interface LoadedCluster extends Pick<Stage, 'bootstrap' | 'createTopic'> {
  readonly brokers: readonly { readonly id: number; readonly root: string }[]
}

export function namesOf({ plain, ledger, copies }: LoadTopics): readonly string[] {
  return [plain, ledger, ...copies]
}

/** A record as a client knows it: its partition as `topic-0`, and the name that its value begins with. */
export interface KnownRecord {
  readonly place: string
  readonly offset: bigint
  readonly name: string
}

/** What the clients heard and read. */
export interface Known {
  readonly acknowledged: readonly KnownRecord[]
  /** How transactions ended, by their names. */
  readonly ended: ReadonlyMap<string, string>
  readonly read: readonly KnownRecord[]
  readonly readCommitted: readonly KnownRecord[]
  /** Offsets that a consumer had, and that were no longer there. */
  readonly takenBack: readonly string[]
}

export interface Finished {
  readonly known: Known | undefined
  readonly counts: ReadonlyMap<string, number>
}

/** Between two writes of ten records: copiers must keep up on a busy machine. */
const PAUSE_MS = 500
/** They count something that goes on all the time. */
const LIVE = ['records acknowledged', 'transactions ended', 'read_uncommitted', 'read_committed']

function groupOf(client: ClientName, { plain }: LoadTopics): string {
  return `${client}-of-${plain}`
}

/** Copiers beside those of Java. Each is the only member of its group. */
const OTHERS: readonly ClientName[] = ['librdkafka', 'franz-go']

/** Clients at work. Most are Java's: test/interop/oracle/LoadClients.java. */
export class Load {
  readonly topics: LoadTopics
  readonly #clients: KafkaOracle
  readonly #copiers = new Set<ChildProcess>()
  /** What copiers met, by the client's name. */
  readonly #met = new Map<string, number>()

  private constructor(topics: LoadTopics, clients: KafkaOracle) {
    this.topics = topics
    this.#clients = clients
  }

  /** Creates the topics, and starts to write and read them. */
  static async start(
    stage: LoadedCluster,
    number: number,
    configs: Readonly<Record<string, string>> = {},
  ): Promise<Load> {
    const copiers = await findCopiers()
    const others = OTHERS.filter((client) => copiers.has(client))
    const topics = {
      plain: `plain-${number}`,
      ledger: `ledger-${number}`,
      copies: ['java', ...others].map((client) => `copies-${client}-${number}`),
    }
    const protocol = number % 2 === 0 ? 'consumer' : 'classic'
    for (const topic of namesOf(topics)) {
      await stage.createTopic(topic, { 'segment.bytes': '1048576', ...configs })
    }
    const load = new Load(topics, await KafkaOracle.start('LoadClients'))
    try {
      await load.#clients.ask({
        ...{ cmd: 'start', bootstrap: stage.bootstrap, ...topics, copies: topics.copies[0] },
        partitions: stage.brokers.length,
        pauseMs: PAUSE_MS,
        protocol,
        groups: others.map((client) => groupOf(client, topics)),
        racks: stage.brokers.map(({ id }) => `rack-${id}`),
      })
      for (const [i, client] of others.entries()) {
        const command = copiers.get(client)?.(protocol) ?? []
        const id = groupOf(client, topics)
        const rest = [stage.bootstrap, id, id, protocol, topics.plain, topics.copies[i + 1] ?? '']
        load.#copy(client, [...command, ...rest])
      }
      await load.advance()
    } catch (error) {
      await load.kill()
      throw error
    }
    return load
  }

  #copy(client: ClientName, command: readonly string[]): void {
    const [program = '', ...args] = command
    const copier = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] })
    endWithUs(copier)
    this.#copiers.add(copier)
    createInterface({ input: copier.stderr }).on('line', (line) => {
      const what = /\b(?:starts again|aborts) after\b/.exec(line)?.[0]
      if (what !== undefined) this.#count(`${client} met what it ${what}`)
    })
    copier.once('exit', () => {
      if (!this.#copiers.delete(copier)) return
      this.#count(`${client} met its end`)
      this.#copy(client, command)
    })
  }

  #count(what: string): void {
    this.#met.set(what, (this.#met.get(what) ?? 0) + 1)
  }

  #withMet(counts: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
    return new Map([...counts, ...this.#met])
  }

  async #counts(): Promise<ReadonlyMap<string, number>> {
    return countsOf(await this.#clients.ask({ cmd: 'progress' }))
  }

  /** Waits until every client has done something more. */
  async advance(): Promise<void> {
    const sumOf = (counts: ReadonlyMap<string, number>, what: string): number =>
      [...counts].reduce((sum, [name, count]) => (name.startsWith(what) ? sum + count : sum), 0)
    const before = await this.#counts()
    let counts = before
    try {
      await until('all clients go on', async () => {
        counts = await this.#counts()
        return LIVE.every((what) => sumOf(counts, what) > sumOf(before, what))
      })
    } catch (error) {
      throw new Error(
        `${String(error)}: ${JSON.stringify([before, counts].map(Object.fromEntries))}`,
      )
    }
  }

  /** Ends the producers. */
  async stop(): Promise<Finished> {
    const counts = countsOf(await this.#clients.ask({ cmd: 'stop' }))
    return { known: undefined, counts: this.#withMet(counts) }
  }

  /** Ends the producers, and waits until the consumers have everything. */
  async finish(): Promise<Finished> {
    await this.stop()
    const answer = await this.#clients.ask({ cmd: 'finish' })
    const logs = answer['logs'] as Readonly<Record<string, string>>
    const linesOf = (name: string): string[] => (logs[name] ?? '').split('\n').filter(Boolean)
    const recordsOf = (name: string): KnownRecord[] =>
      linesOf(name).map((line) => {
        const [place = '', offset = '', own = ''] = line.split(' ')
        return { place, offset: BigInt(offset), name: own }
      })
    const known = {
      acknowledged: recordsOf('acknowledged'),
      ended: new Map(
        linesOf('ended').map((line): [string, string] => {
          const [name = '', outcome = ''] = line.split(' ')
          return [name, outcome]
        }),
      ),
      read: recordsOf('read_uncommitted'),
      readCommitted: recordsOf('read_committed'),
      takenBack: linesOf('taken back'),
    }
    return { known, counts: this.#withMet(countsOf(answer)) }
  }

  async kill(): Promise<void> {
    const copiers = [...this.#copiers]
    this.#copiers.clear()
    for (const copier of copiers) copier.kill('SIGKILL')
    await this.#clients.kill()
  }
}

function countsOf(answer: OracleAnswer): ReadonlyMap<string, number> {
  return new Map(Object.entries(answer['counts'] as Readonly<Record<string, number>>))
}
