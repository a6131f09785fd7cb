import type { PartitionState } from '../../kafka/internal-topics/metadata/partition-state.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import type { FollowerPosition, Followers } from '../replicas/followers.ts'
import type { Log } from '../../storage/index.ts'

/** An in-sync follower counts as behind after this long: four times the default of `replica.fetch.wait.max.ms`. */
const BEHIND_MS = 2000

/** The leader's view of one follower. Kafka: core/cluster/Replica.scala */
interface Follower {
  /** The follower's log end offset; −1 until its first fetch. */
  logEndOffset: bigint
  logStartOffset: bigint
  brokerEpoch: bigint
  /** The leader's log end offset at the follower's last fetch, and the time of that fetch. */
  leaderEnd: bigint
  fetchedAt: number
  caughtUpAt: number
}

/** The ISR that the leader proposes, with the epochs on which the proposal is based. */
export interface IsrProposal {
  readonly isr: readonly { readonly brokerId: number; readonly brokerEpoch: bigint }[]
  readonly leaderEpoch: number
  readonly partitionEpoch: number
}

/** Whether replicas have joined the ISR or left it. */
export type IsrChange = 'expand' | 'shrink'

/** The part of the leader's `Log` that replication needs. */
export type ReplicatedLog = Pick<
  Log,
  | 'assignEpochStartOffset'
  | 'highWatermark'
  | 'logEndOffset'
  | 'logStartOffset'
  | 'updateHighWatermark'
>

export interface LeaderPartitionOptions {
  readonly nodeId: number
  readonly log: ReplicatedLog
  readonly state: PartitionState
  /** A monotonic clock, in milliseconds. */
  readonly now: () => number
  /** How long a follower may lag before it leaves the ISR: `replica.lag.time.max.ms`. */
  readonly maxLagMs: number
  /**
   * Returns whether a follower is known to run, in which case it stays in the ISR however long it
   * lags. Only a test cluster knows that of its brokers.
   */
  readonly isAlive?: ((brokerId: number) => boolean) | undefined
  readonly minInsyncReplicas: () => number
  /**
   * Returns the epoch of a broker that may join the ISR; undefined if it is unknown, fenced or
   * shutting down.
   */
  readonly epochOf: (brokerId: number) => bigint | undefined
  /** Returns the rack of an unfenced broker. Without this function all consumers read from the leader. */
  readonly rackOf?: ((brokerId: number) => string | null) | undefined
  /**
   * Called when the high watermark has risen, the ISR has changed, or a follower's log start offset
   * has moved.
   */
  readonly onProgress: () => void
  /** Called when the controllers have agreed to a proposal. */
  readonly onAccepted?: ((change: IsrChange) => void) | undefined
  /** Called when the leader has a new ISR to propose to the controllers. */
  readonly onProposal: () => void
}

/**
 * A partition that this broker leads: it tracks the followers, proposes changes of the ISR, and moves the high
 * watermark.
 *
 * The ISR changes only when the controllers agree. Until then a replica that is leaving still counts, and one that
 * is joining counts already. So whichever set the next leader is elected from, it has every acknowledged record.
 *
 * Kafka: core/cluster/Partition.scala
 */
export class LeaderPartition implements Followers {
  readonly log: ReplicatedLog
  readonly #options: LeaderPartitionOptions
  readonly #followers = new Map<number, Follower>()
  /** The log end offset at which this leader epoch began. */
  readonly #epochStart: bigint
  #state: PartitionState
  /** The ISR that is being proposed; undefined if there is no proposal. */
  #proposed: readonly number[] | undefined
  #hasResigned = false

  constructor(options: LeaderPartitionOptions) {
    const { log, state } = options
    this.#options = options
    this.log = log
    this.#state = state
    this.#epochStart = log.logEndOffset
    log.assignEpochStartOffset(state.leaderEpoch, this.#epochStart)
    this.#syncFollowers()
    this.#raiseHighWatermark()
  }

  get state(): PartitionState {
    return this.#state
  }

  get leaderEpoch(): number {
    return this.#state.leaderEpoch
  }

  /** Applies a change within the same leader epoch, unless the response to AlterPartition has already brought it. */
  update(state: PartitionState): void {
    if (state.partitionEpoch > this.#state.partitionEpoch) this.#applyState(state)
  }

  /** Ends this leader epoch. Late fetches and responses from the controllers must no longer move the high watermark. */
  resign(): void {
    this.#hasResigned = true
    this.#proposed = undefined
  }

  #applyState(state: PartitionState): void {
    this.#state = state
    this.#proposed = undefined
    this.#syncFollowers()
    this.#raiseHighWatermark()
    this.#options.onProgress()
  }

  #syncFollowers(): void {
    const { nodeId, now } = this.#options
    const { replicas, isr } = this.#state
    for (const id of this.#followers.keys()) if (!replicas.includes(id)) this.#followers.delete(id)
    for (const id of replicas) {
      if (id === nodeId || this.#followers.has(id)) continue
      this.#followers.set(id, {
        logEndOffset: -1n,
        logStartOffset: -1n,
        brokerEpoch: -1n,
        leaderEnd: 0n,
        fetchedAt: -Infinity,
        caughtUpAt: isr.includes(id) ? now() : -Infinity,
      })
    }
  }

  get hasMinIsr(): boolean {
    return this.#state.isr.length >= this.effectiveMinIsr
  }

  get hasLaggingFollower(): boolean {
    const since = this.#options.now() - BEHIND_MS
    return this.#state.isr.some((id) => {
      const follower = this.#followers.get(id)
      return follower !== undefined && follower.caughtUpAt < since
    })
  }

  /** The effective `min.insync.replicas`, which is never more than the number of replicas. */
  get effectiveMinIsr(): number {
    return Math.min(this.#options.minInsyncReplicas(), this.#state.replicas.length)
  }

  get isHighWatermarkKnown(): boolean {
    return this.log.highWatermark >= this.#epochStart
  }

  get lowWatermark(): bigint {
    let lowest = this.log.logStartOffset
    for (const [id, { logStartOffset }] of this.#followers) {
      if (logStartOffset < lowest && this.#options.epochOf(id) !== undefined)
        lowest = logStartOffset
    }
    return lowest
  }

  /**
   * Returns the outcome of an append with `acks=all` that ends at `offset`, or undefined while it
   * is not yet replicated.
   */
  replicationOf(offset: bigint): ErrorName | undefined {
    if (this.log.highWatermark < offset) return undefined
    return this.#maximalIsr.size >= this.effectiveMinIsr
      ? 'NONE'
      : 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'
  }

  /** The replicas that an acknowledged record must be on. */
  get #maximalIsr(): ReadonlySet<number> {
    return new Set([...this.#state.isr, ...(this.#proposed ?? [])])
  }

  appended(): void {
    this.#raiseHighWatermark()
  }

  fetched(position: FollowerPosition): ErrorName | undefined {
    const { brokerId, brokerEpoch, fetchOffset, logStartOffset } = position
    if (this.#hasResigned) return 'NOT_LEADER_OR_FOLLOWER'
    const follower = this.#followers.get(brokerId)
    if (follower === undefined) return 'UNKNOWN_LEADER_EPOCH'
    const registeredEpoch = this.#options.epochOf(brokerId)
    // The fetch is from an earlier run of a broker that has registered again since.
    if (brokerEpoch !== -1n && registeredEpoch !== undefined && brokerEpoch < registeredEpoch) {
      return 'NOT_LEADER_OR_FOLLOWER'
    }
    const now = this.#options.now()
    const { logEndOffset } = this.log
    // A follower that reaches the log end offset of its previous fetch was caught up at the time of
    // that fetch. Under constant writes, it might never reach the current one.
    if (fetchOffset >= logEndOffset) follower.caughtUpAt = now
    else if (fetchOffset >= follower.leaderEnd) {
      follower.caughtUpAt = Math.max(follower.caughtUpAt, follower.fetchedAt)
    }
    follower.leaderEnd = logEndOffset
    follower.fetchedAt = now
    follower.brokerEpoch = brokerEpoch
    const hasMoved = follower.logEndOffset !== fetchOffset
    const hasDeleted = follower.logStartOffset !== logStartOffset
    follower.logEndOffset = fetchOffset
    follower.logStartOffset = logStartOffset
    this.#proposeJoining(brokerId, follower)
    const hasRisen = hasMoved && this.#raiseHighWatermark()
    if (hasRisen || hasDeleted) this.#options.onProgress()
    return undefined
  }

  /**
   * Returns the follower in the consumer's rack that should serve its fetch, or undefined if the
   * leader should.
   *
   * Kafka: common/replica/RackAwareReplicaSelector.java; ReplicaManager.findPreferredReadReplica
   */
  preferredReadReplica(rackId: string, fetchOffset: bigint): number | undefined {
    const { nodeId, rackOf } = this.#options
    if (rackOf === undefined || rackId === '' || rackOf(nodeId) === rackId) return undefined
    const near = [...this.#followers].filter(
      ([id, { logEndOffset, logStartOffset }]) =>
        // A follower outside the ISR would only send the consumer back to the leader.
        this.#state.isr.includes(id) &&
        rackOf(id) === rackId &&
        logEndOffset >= fetchOffset &&
        logStartOffset <= fetchOffset,
    )
    const [best] = near.sort(
      ([a, one], [b, other]) =>
        Number(other.logEndOffset - one.logEndOffset) || other.caughtUpAt - one.caughtUpAt || b - a,
    )
    return best?.[0]
  }

  #proposeJoining(id: number, { logEndOffset, brokerEpoch }: Follower): void {
    const { isr } = this.#state
    if (this.#proposed !== undefined || isr.includes(id)) return
    // A follower must also have reached the start of this leader epoch, because the previous leader
    // may have committed records above this leader's high watermark.
    if (logEndOffset < this.log.highWatermark || logEndOffset < this.#epochStart) return
    const registeredEpoch = this.#options.epochOf(id)
    if (registeredEpoch === undefined || (brokerEpoch !== -1n && brokerEpoch !== registeredEpoch))
      return
    this.#propose([...isr, id])
  }

  /** Proposes to remove the followers that have not caught up for too long. It is called periodically. */
  checkLag(): void {
    const { nodeId, isAlive } = this.#options
    const { isr } = this.#state
    // A declined proposal, a lower `min.insync.replicas` or the passing of time may allow the high watermark to
    // rise.
    if (this.#raiseHighWatermark()) this.#options.onProgress()
    if (this.#proposed !== undefined) return
    const inSync = isr.filter((id) => id === nodeId || this.#isCaughtUp(id) || isAlive?.(id))
    if (inSync.length < isr.length) this.#propose(inSync)
  }

  #isCaughtUp(id: number): boolean {
    const { now, maxLagMs } = this.#options
    const follower = this.#followers.get(id)
    if (follower === undefined) return false
    return (
      follower.logEndOffset === this.log.logEndOffset || now() - follower.caughtUpAt <= maxLagMs
    )
  }

  #propose(isr: readonly number[]): void {
    this.#proposed = isr
    this.#options.onProposal()
  }

  /** The ISR to request from the controllers; undefined if there is no proposal. */
  get proposal(): IsrProposal | undefined {
    if (this.#proposed === undefined) return undefined
    const { nodeId, epochOf } = this.#options
    const { leaderEpoch, partitionEpoch } = this.#state
    const isr = this.#proposed.map((brokerId) => ({
      brokerId,
      brokerEpoch:
        (brokerId === nodeId ? epochOf(nodeId) : this.#followers.get(brokerId)?.brokerEpoch) ?? -1n,
    }))
    return { isr, leaderEpoch, partitionEpoch }
  }

  /** Applies a proposal that the controllers have accepted. */
  accepted(changed: Pick<PartitionState, 'isr' | 'leaderEpoch' | 'partitionEpoch'>): void {
    const { leaderEpoch, partitionEpoch } = this.#state
    if (changed.leaderEpoch !== leaderEpoch || changed.partitionEpoch < partitionEpoch) return
    if (this.#proposed !== undefined) {
      const hasGrown = this.#proposed.length > this.#state.isr.length
      this.#options.onAccepted?.(hasGrown ? 'expand' : 'shrink')
    }
    this.#applyState({ ...this.#state, ...changed })
  }

  /**
   * Drops a proposal in which the controllers have rejected a replica. A later fetch or lag check
   * proposes again.
   */
  declined(): void {
    this.#proposed = undefined
  }

  /**
   * Raises the high watermark to the lowest log end offset of the replicas that count, and returns
   * whether it has risen.
   */
  #raiseHighWatermark(): boolean {
    const { log } = this
    if (this.#hasResigned || !this.hasMinIsr) return false
    const maximalIsr = this.#maximalIsr
    let lowest = log.logEndOffset
    for (const [id, { logEndOffset }] of this.#followers) {
      // A follower that is about to join the ISR is waited for too. Otherwise it could never reach the high
      // watermark.
      const isWaitedFor =
        maximalIsr.has(id) || (this.#isCaughtUp(id) && this.#options.epochOf(id) !== undefined)
      if (isWaitedFor && logEndOffset < lowest) lowest = logEndOffset
    }
    if (lowest <= log.highWatermark) return false
    log.updateHighWatermark(lowest)
    return true
  }
}
