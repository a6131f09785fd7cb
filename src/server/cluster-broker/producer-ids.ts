import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { BrokerUnreachableError } from '../../base/errors.ts'
import { refusal } from '../../kafka/client/refusal.ts'
import { type ControllerChannel, isNotController } from './controller-channel.ts'
import { PRODUCER_IDS } from './exchanges.ts'

interface Block {
  next: bigint
  readonly end: bigint
}

const TIMEOUT_MS = 60_000
/** The next block is requested when fewer ids than this are left. */
const PREFETCH_BELOW = 100n

/**
 * Hands out producer ids from blocks that the controllers allocate.
 *
 * Kafka: coordinator/transaction/RPCProducerIdManager.java
 */
export class ProducerIds {
  readonly #channel: ControllerChannel
  readonly #identity: () => { readonly brokerId: number; readonly brokerEpoch: bigint }
  readonly #onFailure: (error: unknown) => void
  #block: Block = { next: 0n, end: 0n }
  #spare: Block | undefined
  #isRequesting = false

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

  /** @throws BrokerUnreachableError if no block has arrived yet; the producer then retries */
  next(): bigint {
    if (this.#block.next === this.#block.end && this.#spare !== undefined) {
      this.#block = this.#spare
      this.#spare = undefined
    }
    const { next, end } = this.#block
    if (end - next < PREFETCH_BELOW) this.#fetch()
    if (next === end) throw new BrokerUnreachableError('no producer ids have arrived yet')
    this.#block.next++
    return next
  }

  #fetch(): void {
    if (this.#isRequesting || this.#spare !== undefined) return
    this.#isRequesting = true
    void this.#request()
      .catch((error: unknown) => this.#onFailure(error))
      .finally(() => (this.#isRequesting = false))
  }

  async #request(): Promise<void> {
    const { errorCode, producerIdStart, producerIdLen } = await this.#channel.send(
      PRODUCER_IDS,
      this.#identity(),
      {
        isFromInactiveController: isNotController,
        giveUpMs: TIMEOUT_MS,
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
