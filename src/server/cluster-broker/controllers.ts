import { BrokerUnreachableError } from '../../base/errors.ts'
import { ControllerChannel } from './controller-channel.ts'
import { ObservedMetadata } from './observed-metadata.ts'
import type { BrokerSetup } from './options.ts'
import { reportIfSlow } from './report-if-slow.ts'

const REGISTRATION_TIMEOUT = 'initial.broker.registration.timeout.ms'

/** A broker's connections to the controllers: one that follows the metadata log, and a channel for each kind of request. */
export class Controllers {
  readonly metadata: ObservedMetadata
  readonly #setup: BrokerSetup
  readonly #channels: ControllerChannel[] = []

  private constructor(setup: BrokerSetup, metadata: ObservedMetadata) {
    this.#setup = setup
    this.metadata = metadata
  }

  /**
   * Waits for an active controller, and reads the metadata of the cluster.
   * @throws BrokerUnreachableError after `initial.broker.registration.timeout.ms`; BrokerRefusedError
   */
  static async connect(setup: BrokerSetup): Promise<Controllers> {
    const { nodeId, config, notice, options } = setup
    const { controllers, open } = options
    const giveUpMs = config.number(REGISTRATION_TIMEOUT)
    const addresses = controllers.map(({ host, port }) => `${host}:${port}`).join(', ')
    const opening = ObservedMetadata.open({
      ...setup.controllerCredentials,
      controllers,
      nodeId,
      giveUpMs,
      open,
      onFailure: setup.failed('metadata'),
      onNotice: notice,
    })
    const waiting = `waiting up to ${giveUpMs / 1000} s for an active controller at ${addresses}`
    try {
      return new Controllers(setup, await reportIfSlow(opening, () => waiting, notice))
    } catch (error) {
      if (!(error instanceof BrokerUnreachableError)) throw error
      throw new BrokerUnreachableError(
        `no controller responded within ${giveUpMs / 1000} s: ${error.message}`,
        {
          cause: error,
          hint: `check that the controllers run at ${addresses}; ${REGISTRATION_TIMEOUT} sets how long a start waits for them`,
        },
      )
    }
  }

  /**
   * Creates a channel with its own connection, so that a slow request of another kind cannot delay
   * its requests.
   * @param timeoutMs how long one response may take
   */
  newChannel(timeoutMs?: number): ControllerChannel {
    const { controllerCredentials, options } = this.#setup
    const channel = new ControllerChannel(() => this.metadata.controller, controllerCredentials, {
      timeoutMs,
      open: options.open,
    })
    this.#channels.push(channel)
    return channel
  }

  /**
   * Closes all channels, which fails their requests. The metadata log is still followed, until
   * `metadata` is closed.
   */
  async closeChannels(): Promise<void> {
    await Promise.all(this.#channels.map((channel) => channel.close()))
  }
}
