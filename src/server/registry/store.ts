import { asBuffer } from '../../base/bytes/views.ts'
import { SerialQueue } from '../../base/concurrency/serial-queue.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { SCHEMAS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { type SchemasChange, writeChange } from '../../kafka/internal-topics/schemas/records.ts'
import { SchemaState } from '../../kafka/internal-topics/schemas/state.ts'
import type { BrokerCalls, RegistrySetup, CommittedBatches, TopicPosition } from './thread-calls.ts'
import { RegistryError } from './errors.ts'

/**
 * The result of a request, and the changes that must be written to `_schemas` before it is sent.
 */
export interface WriteDecision<Result = unknown> {
  readonly result: Result
  readonly changes?: readonly SchemasChange[]
}

/**
 * The schema registry's state, which follows the topic `_schemas`. The state changes only through
 * records that were read from that topic: a write appends its records, and then reads them back.
 */
export class RegistryStore {
  readonly setup: RegistrySetup
  state = new SchemaState()
  /** The reason why the state may lack schemas; undefined if `_schemas` was read without damage. */
  damage: string | undefined
  readonly #broker: BrokerCalls
  readonly #reads = new SerialQueue()
  readonly #writes = new SerialQueue()
  /**
   * A queued read that has not begun, and so can serve every request that arrives until it does.
   */
  #nextRead: Promise<string | undefined> | undefined
  #position: TopicPosition = { history: '', offset: 0n }
  /**
   * Whether `state` has everything that was committed at the last successful read, including this
   * registry's own writes, so that it may be served while the topic cannot be read.
   */
  #hasReachedEnd = false

  constructor(broker: BrokerCalls, setup: RegistrySetup) {
    this.#broker = broker
    this.setup = setup
    for (const record of setup.snapshot?.records ?? []) this.state.apply(record)
    this.#noteDamage(setup.snapshot?.damage)
  }

  warn(text: string): void {
    void this.#broker.warn(text).catch(() => undefined)
  }

  /**
   * Applies all records that are committed. While the topic has no leader, the state that was last
   * read to the end stays in use.
   */
  async catchUp(): Promise<void> {
    const failure = await this.#read()
    if (failure !== undefined && !this.#hasReachedEnd) throw storeError(failure)
  }

  /**
   * Runs one write at a time. `decide` sees all records before its own, and the promise resolves
   * when its changes are committed.
   */
  write<Result>(
    decide: () => WriteDecision<Result> | Promise<WriteDecision<Result>>,
  ): Promise<Result> {
    if (this.setup.readOnly)
      throw new RegistryError(
        'notPermitted',
        'the broker is read-only, so the mode is READONLY',
        'The registry is in read-only mode',
      )
    return this.#writes.enqueue(async () => {
      const failure = await this.#broker.prepareWrite().then(() => this.#read(), messageOf)
      // Damage may hide an id, or a version that a new one must be compatible with.
      if (failure !== undefined || this.damage !== undefined)
        throw storeError(failure ?? this.damage)
      const { result, changes = [] } = await decide()
      if (changes.length === 0) return result
      const refusal = await this.#broker
        .append(changes.map(writeChange))
        .catch((error: unknown) => {
          throw storeError(error)
        })
      if (refusal !== undefined) throw new RegistryError('tooLarge', refusal)
      // The write is committed but could not be read back, so the state is stale and must not be
      // served.
      if ((await this.#read()) !== undefined) this.#hasReachedEnd = false
      return result
    })
  }

  /**
   * Reads `_schemas` to its end. Resolves to the reason if the end was not reached, and otherwise
   * to undefined.
   */
  async #read(): Promise<string | undefined> {
    if (this.setup.snapshot !== undefined) return undefined
    return (this.#nextRead ??= this.#reads.enqueue(async () => {
      this.#nextRead = undefined
      // A state that is rebuilt from the start stays local until it is complete, so that requests
      // under way do not see it.
      let [state, position] = [this.state, this.#position]
      for (;;) {
        const chunk = await this.#broker.read(position).catch(messageOf)
        // A string is the reason why the topic cannot be read.
        if (typeof chunk === 'string') return chunk
        if (
          // The records that were applied may be gone, so the broker has answered from the start of
          // the log.
          chunk.position.history !== position.history ||
          chunk.position.offset < position.offset
        ) {
          state = new SchemaState()
          this.damage = undefined
          this.#hasReachedEnd = false
        }
        await this.#apply(chunk, state)
        position = chunk.position
        if (chunk.isLast) this.state = state
        if (state === this.state) this.#position = position
        this.#hasReachedEnd ||= chunk.isLast
        if (chunk.isLast) return undefined
      }
    }))
  }

  async #apply({ batches, damage }: CommittedBatches, state: SchemaState): Promise<void> {
    this.#noteDamage(damage)
    if (batches.length === 0) return
    // The import is lazy, so that the start need not wait for the compression codecs.
    const { batchAt } = await import('../../records/batches.ts')
    for (const bytes of batches) {
      try {
        const batch = batchAt(asBuffer(bytes))
        batch.ensureValid()
        if (batch.isControl) continue
        for (const { key, value } of batch.records())
          state.apply({ key: key && String(key), value: value && String(value) })
      } catch (error) {
        if (!isDataError(error)) throw error
        this.#noteDamage(error.message)
      }
    }
  }

  #noteDamage(reason: string | undefined): void {
    if (reason === undefined || this.damage !== undefined) return
    this.damage = `${SCHEMAS_TOPIC} is incomplete: ${reason}`
    this.warn(this.damage)
  }
}

function storeError(reason: unknown): RegistryError {
  return new RegistryError('store', messageOf(reason))
}
