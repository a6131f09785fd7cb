import { randomUuid } from '../../base/bytes/uuid.ts'
import { Condition } from '../../base/concurrency/condition.ts'
import { refusal } from '../../kafka/client/refusal.ts'
import { SUPPORTED_FEATURES } from '../../kafka/internal-topics/metadata/releases.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import { BrokerRefusedError, BrokerUnreachableError } from '../../base/errors.ts'
import { performance, sleep } from '../../base/platform/timers.ts'
import type { Endpoint } from '../network/listener.ts'
import { type ControllerChannel, isNotController } from './controller-channel.ts'
import { HEARTBEAT, REGISTRATION } from './exchanges.ts'
import { reportIfSlow } from './report-if-slow.ts'

/**
 * The errors after which a registration is retried. A restart gets the first until the session of the previous run
 * expires.
 */
const RETRIABLE: readonly ErrorName[] = ['DUPLICATE_BROKER_REGISTRATION', 'NOT_CONTROLLER']
/** How long a heartbeat may take: half of the default `broker.session.timeout.ms`, as in Kafka. */
const TIMEOUT_MS = 4500
const CATCHING_UP_MS = 10
/** A controlled shutdown that takes longer ends without the controllers' consent. */
const SHUTDOWN_MS = 300_000
const SHUTDOWN_POLL_MS = 50

/** A listener as the registration names it. Other brokers choose one by its name. */
export interface RegisteredListener extends Endpoint {
  readonly name: string
  readonly securityProtocol: number
}

export interface LifecycleOptions {
  readonly channel: ControllerChannel
  readonly nodeId: number
  readonly clusterId: string
  /** The `directory.id` of each log directory. */
  readonly directoryIds: readonly string[]
  readonly listeners: readonly RegisteredListener[]
  readonly rack: string | null
  /** The broker epoch in the marker of the last clean shutdown; −1 after a crash. */
  readonly previousBrokerEpoch: bigint
  readonly heartbeatMs: number
  /** How long the registration is retried: `initial.broker.registration.timeout.ms`. */
  readonly registrationMs: number
  /** The offset of the last metadata record that the broker has applied. */
  readonly appliedOffset: () => bigint
  readonly onFailure: (error: unknown) => void
  /** Called with the reason if a step of the start has to wait for long. */
  readonly onWait: (reason: string) => void
}

/** The broker's state according to the last response to a heartbeat. */
interface HeartbeatState {
  readonly isCaughtUp: boolean
  readonly isFenced: boolean
  readonly mayStop: boolean
}

/**
 * Registers a broker with the controllers, and sends the heartbeats that unfence it, keep it alive and shut it
 * down.
 *
 * Kafka: core/server/BrokerLifecycleManager.scala
 */
export class BrokerLifecycleManager {
  readonly #options: LifecycleOptions
  readonly brokerEpoch: bigint
  readonly #changed = new Condition()
  /** The state that the next heartbeat requests. */
  #wanted: 'fenced' | 'unfenced' | 'shut-down' = 'fenced'
  #state: HeartbeatState = { isCaughtUp: false, isFenced: true, mayStop: false }
  #isStopped = false
  #failedDirectories: readonly string[] = []
  /** The number of failed directories that have been reported to the controllers. */
  #reportedCount = 0
  #beating: Promise<void> | undefined
  /** Notified after each heartbeat. */
  readonly #responded = new Condition()

  private constructor(options: LifecycleOptions, brokerEpoch: bigint) {
    this.#options = options
    this.brokerEpoch = brokerEpoch
  }

  /** @throws BrokerRefusedError, BrokerUnreachableError */
  static register(options: LifecycleOptions): Promise<BrokerLifecycleManager> {
    const most = `for at most ${options.registrationMs / 1000} s`
    let refused: ErrorName | undefined
    return reportIfSlow(
      BrokerLifecycleManager.#register(options, (name) => (refused = name)),
      () =>
        refused === 'DUPLICATE_BROKER_REGISTRATION'
          ? `the controllers still count broker ${options.nodeId} as running: waiting ${most} until the session of an earlier run is over`
          : `waiting ${most} for a controller that registers broker ${options.nodeId}`,
      options.onWait,
    )
  }

  static async #register(
    options: LifecycleOptions,
    onRefusal: (name: ErrorName) => void,
  ): Promise<BrokerLifecycleManager> {
    const { channel, nodeId, listeners, heartbeatMs, registrationMs } = options
    const incarnationId = randomUuid()
    const until = performance.now() + registrationMs
    for (;;) {
      const { errorCode, brokerEpoch } = await channel.send(
        REGISTRATION,
        {
          brokerId: nodeId,
          clusterId: options.clusterId,
          incarnationId,
          listeners,
          features: SUPPORTED_FEATURES.map(({ name, min, max }) => ({
            name,
            minSupportedVersion: min,
            maxSupportedVersion: max,
          })),
          rack: options.rack,
          isMigratingZkBroker: false,
          logDirs: [...options.directoryIds].sort(),
          previousBrokerEpoch: options.previousBrokerEpoch,
        },
        { isFromInactiveController: isNotController, giveUpMs: registrationMs },
      )
      if (errorCode === ERROR_CODES.NONE)
        return new BrokerLifecycleManager(options, brokerEpoch ?? -1n)
      const name = errorName(errorCode)
      if (!RETRIABLE.includes(name) || performance.now() > until) {
        throw refusal(name, `the controllers do not register broker ${nodeId}`, {
          hint: HINTS[name],
        })
      }
      onRefusal(name)
      await sleep(heartbeatMs)
    }
  }

  /** Begins to send heartbeats, and resolves when the broker has seen its own registration in the metadata. */
  catchUp(): Promise<void> {
    this.#beating = this.#beat()
    return this.#until(({ isCaughtUp }) => isCaughtUp, 'this broker has read the metadata')
  }

  /** Asks the controllers to unfence the broker, and resolves when they have. */
  unfence(): Promise<void> {
    this.#wanted = 'unfenced'
    this.#changed.notifyAll()
    return this.#until(({ isFenced }) => !isFenced, 'the controllers unfence this broker')
  }

  /** @param event completes the message "waiting until …" */
  #until(isReached: (state: HeartbeatState) => boolean, event: string): Promise<void> {
    const reached = async (): Promise<void> => {
      while (!isReached(this.#state) && !this.#isStopped) await this.#responded.wait(TIMEOUT_MS)
    }
    return reportIfSlow(reached(), () => `waiting until ${event}`, this.#options.onWait)
  }

  /** Asks the controllers to move the partitions that the broker leads. Resolves when they have, or after five minutes. */
  async controlledShutdown(): Promise<void> {
    this.#wanted = 'shut-down'
    this.#changed.notifyAll()
    const until = performance.now() + SHUTDOWN_MS
    while (!this.#state.mayStop && !this.#isStopped && performance.now() < until) {
      await this.#responded.wait(TIMEOUT_MS)
    }
  }

  /**
   * Reports failed log directories, so that other brokers lead their partitions.
   * @param ids every directory that has failed so far
   */
  directoriesFailed(ids: readonly string[]): void {
    this.#failedDirectories = ids
    this.#changed.notifyAll()
  }

  /** Sends the next heartbeat without waiting for the end of the interval. */
  hurry(): void {
    this.#changed.notifyAll()
  }

  /** Ends the heartbeats. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#changed.notifyAll()
    this.#responded.notifyAll()
    await this.#beating
  }

  async #beat(): Promise<void> {
    while (!this.#isStopped) {
      const failed = this.#failedDirectories
      // Failed directories are reported first. Otherwise the heartbeat that unfences the broker could make it the
      // leader of their partitions.
      const hasUnreportedFailure = this.#state.isFenced && failed.length > this.#reportedCount
      const wanted = hasUnreportedFailure && this.#wanted === 'unfenced' ? 'fenced' : this.#wanted
      const hasSucceeded = await this.#send(wanted)
      if (hasSucceeded) this.#reportedCount = failed.length
      this.#responded.notifyAll()
      if (this.#isStopped) return
      // A new state or a newly failed directory does not wait for the next interval.
      if (hasSucceeded && (wanted !== this.#wanted || failed !== this.#failedDirectories)) continue
      await this.#changed.wait(this.#pauseMs(hasSucceeded))
    }
  }

  #pauseMs(hasSucceeded: boolean): number {
    if (!hasSucceeded) return this.#options.heartbeatMs
    if (!this.#state.isCaughtUp) return CATCHING_UP_MS
    return this.#wanted === 'shut-down' ? SHUTDOWN_POLL_MS : this.#options.heartbeatMs
  }

  /** Sends one heartbeat. @returns whether it succeeded */
  async #send(wanted: 'fenced' | 'unfenced' | 'shut-down'): Promise<boolean> {
    const { channel, nodeId: brokerId, appliedOffset, onFailure } = this.#options
    const { brokerEpoch } = this
    try {
      const response = await channel.send(
        HEARTBEAT,
        {
          brokerId,
          brokerEpoch,
          currentMetadataOffset: appliedOffset(),
          wantFence: wanted === 'fenced',
          wantShutDown: wanted === 'shut-down',
          offlineLogDirs: this.#failedDirectories,
          cordonedLogDirs: null,
        },
        { isFromInactiveController: isNotController, giveUpMs: TIMEOUT_MS },
      )
      if (response.errorCode !== ERROR_CODES.NONE) {
        throw refusal(errorName(response.errorCode), 'the controllers refuse a heartbeat')
      }
      const { isCaughtUp = false, isFenced = true, shouldShutDown: mayStop } = response
      this.#state = { isCaughtUp: isCaughtUp || this.#state.isCaughtUp, isFenced, mayStop }
      return true
    } catch (error) {
      // An unreachable controller is not reported here: the next heartbeat tries again, and the metadata observer
      // logs the loss.
      const isRetriable =
        error instanceof BrokerUnreachableError ||
        (error instanceof BrokerRefusedError && error.kafkaError === 'REQUEST_TIMED_OUT')
      if (!this.#isStopped && !isRetriable) onFailure(error)
      return false
    }
  }
}

const HINTS: Readonly<Partial<Record<ErrorName, string>>> = {
  DUPLICATE_BROKER_REGISTRATION: 'another broker has this node id; choose another with --node-id',
  INCONSISTENT_CLUSTER_ID: 'the directory belongs to another cluster',
  UNSUPPORTED_VERSION: 'the cluster uses a feature of a newer Kafka',
}
