import { ERROR_CODES, errorName } from '../error-codes.ts'
import { BrokerUnreachableError } from '../errors.ts'
import { refusal } from '../client/refusal.ts'
import { type ControllerChannel, isNotController } from './controller-channel.ts'
import { PRODUCER_IDS } from './exchanges.ts'

interface Block {
  next: bigint
  readonly end: bigint
}

const ANSWER_MS = 60_000
/** A new block is asked for when fewer are left. */
const FEW = 100n

/**
 * Assigns producer ids of blocks that the controllers give out.
 *
 * Kafka: coordinator/transaction/RPCProducerIdManager.java
 */
export class ProducerIds {
  readonly #channel: ControllerChannel
  readonly #identity: () => { readonly brokerId: number; readonly brokerEpoch: bigint }
  readonly #onFailure: (error: unknown) => void
  #block: Block = { next: 0n, end: 0n }
  #spare: Block | undefined
  #isAsking = false

  constructor(
    channel: ControllerChannel,
    identity: () => { readonly brokerId: number; readonly brokerEpoch: bigint },
    onFailure: (error: unknown) => void,
  ) {
    this.#channel = channel
    this.#identity = identity
    this.#onFailure = onFailure
    this.#fetch()
  }

  /** @throws BrokerUnreachableError if no block has arrived yet: the producer asks again */
  next(): bigint {
    if (this.#block.next === this.#block.end && this.#spare !== undefined) {
      this.#block = this.#spare
      this.#spare = undefined
    }
    const { next, end } = this.#block
    if (end - next < FEW) this.#fetch()
    if (next === end) throw new BrokerUnreachableError('no producer ids have arrived yet')
    this.#block.next++
    return next
  }

  #fetch(): void {
    if (this.#isAsking || this.#spare !== undefined) return
    this.#isAsking = true
    void this.#ask()
      .catch((error: unknown) => this.#onFailure(error))
      .finally(() => (this.#isAsking = false))
  }

  async #ask(): Promise<void> {
    const { errorCode, producerIdStart, producerIdLen } = await this.#channel.send(
      PRODUCER_IDS,
      this.#identity(),
      {
        isElsewhere: isNotController,
        giveUpMs: ANSWER_MS,
      },
    )
    if (errorCode !== ERROR_CODES.NONE) {
      throw refusal(errorName(errorCode), 'the controllers give out no producer ids')
    }
    this.#spare = {
      next: producerIdStart,
      end: producerIdStart + BigInt(Math.max(0, producerIdLen)),
    }
  }
}
