import { readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ClusterNode } from '../../support/kafka/cluster.ts'
import { Member } from '../../support/kafka/member.ts'
import { Clock } from './clock.ts'

/** What formatting makes: a Kafka does not start without it. */
const FORMAT = ['meta.properties', 'bootstrap.checkpoint']

export type Program = 'kafka' | 'kafkats'

/** A broker's place in a cluster: one log directory, on which Kafka runs, or kafkats. */
export class Broker {
  readonly id: number
  readonly root: string
  readonly listener: string
  /** Of kafkats in this place. */
  readonly clock: Clock
  readonly #programs: { readonly kafka: ClusterNode['node']; readonly kafkats: Member }
  #program: Program

  constructor({ id, listener, config, node }: ClusterNode, program: Program) {
    this.id = id
    this.listener = listener
    this.root = node.root
    this.clock = new Clock(join(dirname(config), 'clock'))
    const place = { id, root: node.root, address: listener }
    this.#programs = { kafka: node, kafkats: Member.with(config, place, this.clock.env) }
    this.#program = program
  }

  get program(): Program {
    return this.#program
  }

  get pid(): number | undefined {
    return this.#programs[this.#program].pid
  }

  /** What kafkats has said in this place. */
  get said(): string {
    return this.#programs.kafkats.said
  }

  /** What a Kafka has logged here since its start. */
  get logged(): string {
    return this.#programs.kafka.output
  }

  get name(): string {
    return `broker ${this.id} (${this.#program})`
  }

  /** Resolves when it is in service. @param program another one than before */
  async start(program: Program = this.#program): Promise<void> {
    this.#program = program
    await this.#programs[program].start()
  }

  /** An orderly stop. @throws if kafkats ends with another status than 0 */
  async stop(): Promise<void> {
    const status = await this.#programs[this.#program].stop()
    if (this.#program === 'kafkats' && status !== 0) {
      throw new Error(`broker ${this.id} ended with status ${String(status)}: ${this.said}`)
    }
  }

  async kill(): Promise<void> {
    await this.#programs[this.#program].kill()
  }

  /** Removes all its data, as if the disk was replaced. It must not run. */
  empty(): void {
    for (const name of readdirSync(this.root)) {
      if (!FORMAT.includes(name)) rmSync(join(this.root, name), { recursive: true })
    }
  }

  pause(): void {
    this.#programs[this.#program].pause()
  }

  resume(): void {
    this.#programs[this.#program].resume()
  }

  /** Resolves when the process has ended by itself. */
  async ended(): Promise<void> {
    await this.#programs[this.#program].ended()
  }
}
