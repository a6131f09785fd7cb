import type { ErrorName } from '../../base/error-codes.ts'
import { performance } from '../../base/platform/timers.ts'
import type { BrokerHeartbeatRequest } from '../../kafka/protocol/messages/broker-heartbeat-request.ts'
import type { BrokerRegistrationRequest } from '../../kafka/protocol/messages/broker-registration-request.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import type { RegisterBrokerRecord } from '../../kafka/protocol/messages/register-broker-record.ts'
import { registrationChange } from '../metadata/change-records.ts'
import type { ControllerLog } from './controller-log.ts'
import type { ReplicationControl } from './replication-control.ts'

/** Kafka's size of a block of producer ids. */
export const PRODUCER_ID_BLOCK = 1000

export interface SessionOptions {
  /** `broker.session.timeout.ms`: a broker that sends no heartbeat for this long is fenced. */
  readonly sessionTimeoutMs: number
  /**
   * Returns whether a broker is known to be running and connected. Its session then never expires.
   * Brokers in the controller's own process fall silent whenever a test blocks the event loop, and
   * that must not cause elections. A broker that is known to be gone is not unfenced by a heartbeat
   * that was still queued.
   */
  readonly isAlive?: ((brokerId: number, brokerEpoch: bigint) => boolean) | undefined
}

/** The state of a broker according to its heartbeats. */
interface Session {
  /** The time at which the broker last sent a heartbeat, or was last known to be alive. */
  lastContactAt: number
  readonly metadataOffset: bigint
  /**
   * The offset of the last record of the broker's controlled shutdown, if that has begun. The other
   * brokers must apply that record before this one may stop.
   */
  readonly shutdownOffset: bigint | undefined
}

export interface HeartbeatResult {
  readonly isCaughtUp: boolean
  readonly isFenced: boolean
  readonly shouldShutDown: boolean
}

/**
 * Registers brokers, and fences and unfences them according to their heartbeats.
 *
 * Kafka: controller/ClusterControlManager.java, BrokerHeartbeatManager.java, ProducerIdControlManager.java
 */
export class ClusterControl {
  readonly #log: ControllerLog
  readonly #brokers: ReadonlyMap<number, RegisterBrokerRecord>
  readonly #replication: ReplicationControl
  readonly #options: SessionOptions
  readonly #onLog: (text: string) => void
  readonly #sessions = new Map<number, Session>()

  constructor(
    log: ControllerLog,
    replication: ReplicationControl,
    options: SessionOptions,
    onLog: (text: string) => void,
  ) {
    this.#log = log
    this.#brokers = log.state.brokers
    this.#replication = replication
    this.#options = options
    this.#onLog = onLog
    // The brokers of an earlier run ended with it, so their registered addresses are stale.
    for (const broker of [...this.#brokers.values()]) this.#fence(broker, 'the cluster restarts')
  }

  /**
   * Handles a BrokerRegistration request.
   * @returns the broker epoch, or the error with which the broker is refused
   */
  register(request: BrokerRegistrationRequest): bigint | ErrorName {
    const { brokerId, incarnationId, features, rack, logDirs } = request
    const registered = this.#brokers.get(brokerId)
    if (request.clusterId !== this.#log.clusterId) return 'INCONSISTENT_CLUSTER_ID'
    // The same run of the broker repeats its request.
    if (registered?.incarnationId === incarnationId) return registered.brokerEpoch
    // Kafka also makes a fenced broker wait until its session is over, which would only slow a test
    // down.
    if (registered?.fenced === false && !this.#hasExpired(registered)) {
      return 'DUPLICATE_BROKER_REGISTRATION'
    }
    const fault = this.#registrationFault(request)
    if (fault !== undefined) return fault
    const wasClean =
      registered === undefined || registered.brokerEpoch === request.previousBrokerEpoch
    this.#onLog(`broker ${brokerId} registers${wasClean ? '' : ' after an unclean shutdown'}`)
    // A crashed broker may have lost records, so it must leave the eligible leader replicas (ELR),
    // if the cluster has them.
    const hasCrashed = !wasClean && this.#replication.hasElr
    this.#log.write(this.#replication.removeBroker(brokerId, { hasCrashed }))
    const brokerEpoch = this.#log.endOffset
    const value = {
      brokerId,
      incarnationId,
      brokerEpoch,
      features,
      rack,
      logDirs,
      endPoints: request.listeners,
      isMigratingZkBroker: false,
      fenced: true,
      inControlledShutdown: false,
      cordonedLogDirs: null,
    }
    this.#log.write([{ type: 'RegisterBrokerRecord', value }])
    this.#sessions.delete(brokerId)
    return brokerEpoch
  }

  #registrationFault(request: BrokerRegistrationRequest): ErrorName | undefined {
    const { brokerId, features, logDirs } = request
    const others = [...this.#brokers.values()].filter((broker) => broker.brokerId !== brokerId)
    const isShared = others.some((other) => other.logDirs.some((id) => logDirs.includes(id)))
    if (logDirs.length === 0 || isShared) return 'INVALID_REGISTRATION'
    for (const [name, level] of this.#log.state.features) {
      const range = features.find((feature) => feature.name === name)
      const { minSupportedVersion: min = 0, maxSupportedVersion: max = 0 } = range ?? {}
      if (level < min || level > max) return 'UNSUPPORTED_VERSION'
    }
    return undefined
  }

  /** The registration that a request of a broker refers to; undefined if the broker has another epoch by now. */
  registrationOf(sender: {
    readonly brokerId: number
    readonly brokerEpoch: bigint
  }): RegisterBrokerRecord | undefined {
    const broker = this.#brokers.get(sender.brokerId)
    return broker?.brokerEpoch === sender.brokerEpoch ? broker : undefined
  }

  heartbeat(broker: RegisterBrokerRecord, request: BrokerHeartbeatRequest): HeartbeatResult {
    const { brokerId } = broker
    const { currentMetadataOffset: metadataOffset, wantFence, wantShutDown } = request
    // A broker's epoch is the offset of its registration record.
    const isCaughtUp = metadataOffset >= broker.brokerEpoch
    let { shutdownOffset } = this.#sessions.get(brokerId) ?? {}
    let shouldShutDown = false
    this.#failDirectories(broker, request.offlineLogDirs)
    if (broker.fenced) {
      // A fenced broker leads nothing, so it may stop at once.
      shouldShutDown = wantShutDown
      const isGone = this.#isAlive(broker) === false
      if (!wantShutDown && !wantFence && isCaughtUp && !isGone) this.#unfence(broker)
    } else if (shutdownOffset !== undefined) {
      // A controlled shutdown ends when the other brokers know the new leaders.
      shouldShutDown = !this.#leadsAny(brokerId) && this.#haveAllSeen(shutdownOffset)
    } else if (wantShutDown && !wantFence && this.#leadsAny(brokerId)) {
      this.#onLog(`broker ${brokerId} begins a controlled shutdown`)
      // The broker must hand over its partitions before it may stop.
      const begun = registrationChange(broker, { inControlledShutdown: 1 })
      this.#log.write([begun, ...this.#replication.removeBroker(brokerId)])
      shutdownOffset = this.#log.endOffset - 1n
    } else if (wantShutDown) shouldShutDown = true
    else if (wantFence) this.#fence(broker, 'it has asked for that')
    if (shouldShutDown) this.#fence(broker, 'it shuts down')
    this.#sessions.set(brokerId, {
      lastContactAt: performance.now(),
      metadataOffset,
      shutdownOffset,
    })
    return { isCaughtUp, isFenced: this.#brokers.get(brokerId)?.fenced ?? true, shouldShutDown }
  }

  /** Fences the brokers whose heartbeats have stopped, one at a time, so that each election sees the one before. */
  fenceExpired(): void {
    for (const broker of [...this.#brokers.values()]) {
      const session = this.#sessions.get(broker.brokerId)
      if (session && this.#isAlive(broker) === true) session.lastContactAt = performance.now()
      if (!this.#hasExpired(broker)) continue
      this.#fence(broker, `it has sent no heartbeat for ${this.#options.sessionTimeoutMs} ms`)
    }
  }

  /** The records with which the UnregisterBroker request removes a broker. */
  unregistration(broker: Pick<RegisterBrokerRecord, 'brokerEpoch' | 'brokerId'>): MetadataRecord[] {
    const { brokerId, brokerEpoch } = broker
    return [
      ...this.#replication.removeBroker(brokerId, { hasCrashed: true }),
      { type: 'UnregisterBrokerRecord', value: { brokerId, brokerEpoch } },
    ]
  }

  /** @returns the first id of a new block */
  allocateProducerIds({ brokerId, brokerEpoch }: RegisterBrokerRecord): bigint {
    const first = this.#log.state.nextProducerId
    const nextProducerId = first + BigInt(PRODUCER_ID_BLOCK)
    this.#log.write([
      { type: 'ProducerIdsRecord', value: { brokerId, brokerEpoch, nextProducerId } },
    ])
    return first
  }

  #isAlive({ brokerId, brokerEpoch }: RegisterBrokerRecord): boolean | undefined {
    return this.#options.isAlive?.(brokerId, brokerEpoch)
  }

  #hasExpired(broker: RegisterBrokerRecord): boolean {
    const session = this.#sessions.get(broker.brokerId)
    if (session === undefined || this.#isAlive(broker) === true) return false
    return performance.now() - session.lastContactAt > this.#options.sessionTimeoutMs
  }

  #fence(broker: RegisterBrokerRecord, reason: string): void {
    if (broker.fenced) return
    this.#onLog(`broker ${broker.brokerId} is fenced, because ${reason}`)
    const elections = this.#replication.removeBroker(broker.brokerId)
    this.#log.write([...elections, registrationChange(broker, { fenced: 1 })])
  }

  #unfence(broker: RegisterBrokerRecord): void {
    this.#onLog(`broker ${broker.brokerId} is unfenced`)
    const elections = this.#replication.electMissingLeaders(broker.brokerId)
    // In Kafka's BrokerRegistrationChangeRecord, -1 clears a flag, and 1 sets it.
    this.#log.write([registrationChange(broker, { fenced: -1 }), ...elections])
  }

  #failDirectories(broker: RegisterBrokerRecord, offline: readonly string[]): void {
    const directories = broker.logDirs.filter((id) => offline.includes(id))
    if (directories.length === 0) return
    this.#onLog(`broker ${broker.brokerId} has lost the log directory ${directories.join(', ')}`)
    this.#log.write([
      ...this.#replication.removeBroker(broker.brokerId, { directories }),
      registrationChange(broker, { logDirs: broker.logDirs.filter((id) => !offline.includes(id)) }),
    ])
  }

  #leadsAny(brokerId: number): boolean {
    return [...this.#replication.partitions()].some(({ state }) => state.leader === brokerId)
  }

  /** Whether every active broker has applied the metadata up to an offset. */
  #haveAllSeen(offset: bigint): boolean {
    return [...this.#sessions].every(
      ([id, { metadataOffset }]) => !this.#replication.isActive(id) || metadataOffset >= offset,
    )
  }
}
