import { randomUuid } from '../bytes/uuid.ts'
import { Condition } from '../concurrency/condition.ts'
import { refusal } from '../client/refusal.ts'
import { SUPPORTED_FEATURES } from '../internal-topics/metadata/releases.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../error-codes.ts'
import { BrokerRefusedError, BrokerUnreachableError } from '../errors.ts'
import { performance, sleep } from '../platform/timers.ts'
import type { Endpoint } from '../server/network/listener.ts'
import { type ControllerChannel, isNotController } from './controller-channel.ts'
import { HEARTBEAT, REGISTRATION } from './exchanges.ts'
import { reportIfSlow } from './report-if-slow.ts'

/** What a new start meets while the session of the one before is not over. */
const PASSING: readonly ErrorName[] = ['DUPLICATE_BROKER_REGISTRATION', 'NOT_CONTROLLER']
/** Half of `broker.session.timeout.ms`. */
const ANSWER_MS = 4500
const CATCHING_UP_MS = 10
/** A controlled shutdown that takes longer ends without the controllers' consent. */
const SHUTDOWN_MS = 300_000
const SHUTDOWN_POLL_MS = 50

/** Other brokers look for a listener by its name. */
export interface RegisteredListener extends Endpoint {
  readonly name: string
  readonly securityProtocol: number
}

export interface LifecycleOptions {
  readonly channel: ControllerChannel
  readonly nodeId: number
  readonly clusterId: string
  /** Of the log directories. */
  readonly directoryIds: readonly string[]
  readonly listeners: readonly RegisteredListener[]
  readonly rack: string | null
  /** −1 after a crash. */
  readonly previousBrokerEpoch: bigint
  readonly heartbeatMs: number
  /** `initial.broker.registration.timeout.ms` */
  readonly registrationMs: number
  /** How far the metadata has been applied. */
  readonly appliedOffset: () => bigint
  readonly onFailure: (error: unknown) => void
  /** Called with what the controllers are waited for, if that takes long. */
  readonly onWait: (reason: string) => void
}

/** What the controllers answered last. */
interface HeartbeatState {
  readonly isCaughtUp: boolean
  readonly isFenced: boolean
  readonly mayStop: boolean
}

/**
 * A broker's registration with the controllers, and the heartbeats that keep it.
 *
 * Kafka: core/server/BrokerLifecycleManager.scala
 */
export class BrokerLifecycleManager {
  readonly #options: LifecycleOptions
  readonly brokerEpoch: bigint
  readonly #changed = new Condition()
  /** What the next heartbeat asks for. */
  #wish: 'fenced' | 'unfenced' | 'shut-down' = 'fenced'
  #state: HeartbeatState = { isCaughtUp: false, isFenced: true, mayStop: false }
  #isStopped = false
  #failedDirectories: readonly string[] = []
  /** How many of them the controllers know of. */
  #reportedCount = 0
  #beating: Promise<void> | undefined
  /** Ended by each answer. */
  readonly #answered = new Condition()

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
        { isElsewhere: isNotController, giveUpMs: registrationMs },
      )
      if (errorCode === ERROR_CODES.NONE)
        return new BrokerLifecycleManager(options, brokerEpoch ?? -1n)
      const name = errorName(errorCode)
      if (!PASSING.includes(name) || performance.now() > until) {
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

  /** Takes the broker into service. */
  unfence(): Promise<void> {
    this.#wish = 'unfenced'
    this.#changed.notifyAll()
    return this.#until(({ isFenced }) => !isFenced, 'the controllers take this broker into service')
  }

  /** @param event as the rest of a sentence */
  #until(isReached: (state: HeartbeatState) => boolean, event: string): Promise<void> {
    const reached = async (): Promise<void> => {
      while (!isReached(this.#state) && !this.#isStopped) await this.#answered.wait(ANSWER_MS)
    }
    return reportIfSlow(reached(), () => `waiting until ${event}`, this.#options.onWait)
  }

  /** Lets the controllers move what the broker leads; resolves when they have, or after five minutes. */
  async controlledShutdown(): Promise<void> {
    this.#wish = 'shut-down'
    this.#changed.notifyAll()
    const until = performance.now() + SHUTDOWN_MS
    while (!this.#state.mayStop && !this.#isStopped && performance.now() < until) {
      await this.#answered.wait(ANSWER_MS)
    }
  }

  /** Log directories have failed: the controllers let other brokers lead what is in them. @param ids of all that have */
  directoriesFailed(ids: readonly string[]): void {
    this.#failedDirectories = ids
    this.#changed.notifyAll()
  }

  /** Ends the heartbeats. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#changed.notifyAll()
    this.#answered.notifyAll()
    await this.#beating
  }

  async #beat(): Promise<void> {
    while (!this.#isStopped) {
      const failed = this.#failedDirectories
      // Or the same heartbeat could make this broker the leader of what has failed.
      const isEarly = this.#state.isFenced && failed.length > this.#reportedCount
      const wish = isEarly && this.#wish === 'unfenced' ? 'fenced' : this.#wish
      const isAnswered = await this.#ask(wish)
      if (isAnswered) this.#reportedCount = failed.length
      this.#answered.notifyAll()
      if (this.#isStopped) return
      // What was wished for meanwhile is asked at once, and what has failed is reported.
      if (isAnswered && (wish !== this.#wish || failed !== this.#failedDirectories)) continue
      await this.#changed.wait(this.#pauseMs(isAnswered))
    }
  }

  #pauseMs(isAnswered: boolean): number {
    if (!isAnswered) return this.#options.heartbeatMs
    if (!this.#state.isCaughtUp) return CATCHING_UP_MS
    return this.#wish === 'shut-down' ? SHUTDOWN_POLL_MS : this.#options.heartbeatMs
  }

  /** @returns whether the controllers have answered without an error */
  async #ask(wish: 'fenced' | 'unfenced' | 'shut-down'): Promise<boolean> {
    const { channel, nodeId: brokerId, appliedOffset, onFailure } = this.#options
    const { brokerEpoch } = this
    try {
      const answer = await channel.send(
        HEARTBEAT,
        {
          brokerId,
          brokerEpoch,
          currentMetadataOffset: appliedOffset(),
          wantFence: wish === 'fenced',
          wantShutDown: wish === 'shut-down',
          offlineLogDirs: this.#failedDirectories,
          cordonedLogDirs: null,
        },
        { isElsewhere: isNotController, giveUpMs: ANSWER_MS },
      )
      if (answer.errorCode !== ERROR_CODES.NONE) {
        throw refusal(errorName(answer.errorCode), 'the controllers refuse a heartbeat')
      }
      const { isCaughtUp = false, isFenced = true, shouldShutDown: mayStop } = answer
      this.#state = { isCaughtUp: isCaughtUp || this.#state.isCaughtUp, isFenced, mayStop }
      return true
    } catch (error) {
      // Asked again soon; the controllers fence a broker that they do not hear of.
      const isPassing =
        error instanceof BrokerUnreachableError ||
        (error instanceof BrokerRefusedError && error.kafkaError === 'REQUEST_TIMED_OUT')
      if (!this.#isStopped && !isPassing) onFailure(error)
      return false
    }
  }
}

const HINTS: Readonly<Partial<Record<ErrorName, string>>> = {
  DUPLICATE_BROKER_REGISTRATION: 'another broker has this node id; --node-id chooses one',
  INCONSISTENT_CLUSTER_ID: 'the directory belongs to another cluster',
  UNSUPPORTED_VERSION: 'the cluster uses a feature of a newer Kafka',
}
