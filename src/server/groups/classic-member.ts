import type { JoinAnswer, SyncAnswer } from './answers.ts'
import { NO_ASSIGNMENT } from './answers.ts'
import { RestartableTimer, type Clock } from '../scheduling/clock.ts'

/** An assignment protocol that a member supports, and the member's metadata for it. */
export interface MemberProtocol {
  readonly name: string
  readonly metadata: Buffer
}

/** The number of protocols that counts as normal for one member. Real clients name up to five. */
const FEW_PROTOCOLS = 8
/**
 * The size that is charged for each protocol beyond `FEW_PROTOCOLS`. It is far more than the
 * protocol's memory, because a garbage collection takes 0.2 s with the objects of a million
 * protocols.
 */
const FURTHER_PROTOCOL_BYTES = 4096

/**
 * Returns the size with which protocols count against the broker's limits: their names and
 * metadata, plus a charge for each protocol beyond the first few.
 */
export function sizeOfProtocols(protocols: readonly MemberProtocol[]): number {
  const charge = Math.max(0, protocols.length - FEW_PROTOCOLS) * FURTHER_PROTOCOL_BYTES
  return protocols.reduce((sum, { name, metadata }) => sum + name.length + metadata.length, charge)
}

/** The fields that identify a member and its client. */
export interface MemberIdentity {
  readonly memberId: string
  /** The `group.instance.id` of a static member, or null for a dynamic member. */
  readonly groupInstanceId: string | null
  readonly clientId: string
  /** The client's address as Java prints it, such as `/127.0.0.1`. */
  readonly clientHost: string
}

/**
 * A member of a classic group.
 *
 * Kafka: coordinator/group/classic/ClassicGroupMember.java
 */
export class ClassicGroupMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly protocolType: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  #protocols: readonly MemberProtocol[] = []
  /**
   * An index of the protocols by name, because long names are slow to compare. It is undefined if
   * the member has only a few protocols.
   */
  #byName: ReadonlyMap<string | null, MemberProtocol> | undefined
  assignment: Buffer = NO_ASSIGNMENT
  /**
   * Whether the member is in its first join phase. Its session can then expire even while it waits
   * for the answer.
   */
  isNew = false
  /**
   * The callback that answers the member's JoinGroup request, or undefined if no request is waiting
   * for the join phase to end.
   */
  awaitingJoin: ((answer: JoinAnswer) => void) | undefined
  /**
   * The callback that answers the member's SyncGroup request, or undefined if no request is waiting
   * for the leader's assignment.
   */
  awaitingSync: ((answer: SyncAnswer) => void) | undefined
  readonly session: RestartableTimer

  constructor(
    identity: MemberIdentity,
    options: {
      readonly clock: Clock
      readonly protocolType: string
      readonly protocols: readonly MemberProtocol[]
      readonly rebalanceTimeoutMs: number
      readonly sessionTimeoutMs: number
      readonly assignment?: Buffer
    },
  ) {
    this.memberId = identity.memberId
    this.groupInstanceId = identity.groupInstanceId
    this.clientId = identity.clientId
    this.clientHost = identity.clientHost
    this.protocolType = options.protocolType
    this.protocols = options.protocols
    this.rebalanceTimeoutMs = options.rebalanceTimeoutMs
    this.sessionTimeoutMs = options.sessionTimeoutMs
    this.assignment = options.assignment ?? NO_ASSIGNMENT
    this.session = new RestartableTimer(options.clock)
  }

  get protocols(): readonly MemberProtocol[] {
    return this.#protocols
  }

  set protocols(protocols: readonly MemberProtocol[]) {
    this.#protocols = protocols
    // The list is reversed so that the first protocol of a repeated name wins.
    this.#byName =
      protocols.length > FEW_PROTOCOLS
        ? new Map(protocols.toReversed().map((each) => [each.name, each]))
        : undefined
  }

  /** Returns the member's first protocol with that name. */
  findProtocol(protocolName: string | null): MemberProtocol | undefined {
    if (this.#byName !== undefined) return this.#byName.get(protocolName)
    return this.#protocols.find(({ name }) => name === protocolName)
  }

  /**
   * Whether the member counts as alive without a heartbeat, because it is waiting for the answer to
   * a join or sync and is not new.
   */
  get hasSatisfiedHeartbeat(): boolean {
    return !this.isNew && (this.awaitingJoin !== undefined || this.awaitingSync !== undefined)
  }

  /**
   * Returns the member's metadata for a protocol.
   * @throws if the member does not support the protocol, which cannot happen for the group's
   * selected protocol
   */
  metadata(protocolName: string | null): Buffer {
    const protocol = this.findProtocol(protocolName)
    if (protocol === undefined) {
      throw new Error(`the member ${this.memberId} does not support ${String(protocolName)}`)
    }
    return protocol.metadata
  }

  /** Whether the member has the same protocols in the same order, with the same metadata. */
  matches(protocols: readonly MemberProtocol[]): boolean {
    return (
      protocols.length === this.protocols.length &&
      protocols.every(({ name, metadata }, i) => {
        const own = this.protocols[i]
        return own?.name === name && own.metadata.equals(metadata)
      })
    )
  }

  /** Answers the member's waiting JoinGroup request, and returns whether there was one. */
  answerJoin(answer: JoinAnswer): boolean {
    const waiting = this.awaitingJoin
    this.awaitingJoin = undefined
    waiting?.(answer)
    return waiting !== undefined
  }

  /** Answers the member's waiting SyncGroup request, and returns whether there was one. */
  answerSync(answer: SyncAnswer): boolean {
    const waiting = this.awaitingSync
    this.awaitingSync = undefined
    waiting?.(answer)
    return waiting !== undefined
  }
}
