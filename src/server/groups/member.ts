import type { JoinAnswer, SyncAnswer } from './answers.ts'
import { NO_ASSIGNMENT } from './answers.ts'
import { RestartableTimer, type Clock } from '../scheduling/clock.ts'

/** An assignment protocol that a member supports, and the member's metadata for it. */
export interface GroupProtocol {
  readonly name: string
  readonly metadata: Buffer
}

/** Clients name up to five. */
const FEW_PROTOCOLS = 8
/** Far more than its memory: a collection of the heap takes 0.2 s with the objects of a million. */
const FURTHER_PROTOCOL_BYTES = 4096

/** Names and metadata, and a charge for each protocol beyond a few. */
export function sizeOfProtocols(protocols: readonly GroupProtocol[]): number {
  const charge = Math.max(0, protocols.length - FEW_PROTOCOLS) * FURTHER_PROTOCOL_BYTES
  return protocols.reduce((sum, { name, metadata }) => sum + name.length + metadata.length, charge)
}

/** The fields of a member's join. */
export interface MemberIdentity {
  readonly memberId: string
  /** Of a static member, else null. */
  readonly groupInstanceId: string | null
  readonly clientId: string
  /** As Java prints an address: `/127.0.0.1`. */
  readonly clientHost: string
}

/** Kafka: coordinator/group/classic/ClassicGroupMember.java */
export class GroupMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly protocolType: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  #protocols: readonly GroupProtocol[] = []
  /** Only of more than a few: long names are slow to compare. */
  #byName: ReadonlyMap<string | null, GroupProtocol> | undefined
  assignment: Buffer = NO_ASSIGNMENT
  /** In its first join phase: then silence ends it even while it waits. */
  isNew = false
  /** Answers the join that waits for the phase to end. */
  awaitingJoin: ((answer: JoinAnswer) => void) | undefined
  /** Answers the sync that waits for the leader's. */
  awaitingSync: ((answer: SyncAnswer) => void) | undefined
  readonly session: RestartableTimer

  constructor(
    identity: MemberIdentity,
    options: {
      readonly clock: Clock
      readonly protocolType: string
      readonly protocols: readonly GroupProtocol[]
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

  get protocols(): readonly GroupProtocol[] {
    return this.#protocols
  }

  set protocols(protocols: readonly GroupProtocol[]) {
    this.#protocols = protocols
    this.#byName =
      protocols.length > FEW_PROTOCOLS
        ? new Map(protocols.toReversed().map((each) => [each.name, each]))
        : undefined
  }

  /** The first with that name. */
  findProtocol(protocolName: string | null): GroupProtocol | undefined {
    if (this.#byName !== undefined) return this.#byName.get(protocolName)
    return this.#protocols.find(({ name }) => name === protocolName)
  }

  /** It is known to be there without a heartbeat: it waits for an answer, and not for the first time. */
  get hasSatisfiedHeartbeat(): boolean {
    return !this.isNew && (this.awaitingJoin !== undefined || this.awaitingSync !== undefined)
  }

  /** @throws if the member does not support the protocol, which the vote rules out */
  metadata(protocolName: string | null): Buffer {
    const protocol = this.findProtocol(protocolName)
    if (protocol === undefined) {
      throw new Error(`the member ${this.memberId} does not support ${String(protocolName)}`)
    }
    return protocol.metadata
  }

  /** Same protocols in the same order, with the same metadata. */
  matches(protocols: readonly GroupProtocol[]): boolean {
    return (
      protocols.length === this.protocols.length &&
      protocols.every(({ name, metadata }, i) => {
        const own = this.protocols[i]
        return own?.name === name && own.metadata.equals(metadata)
      })
    )
  }

  /** @returns whether a join waited */
  answerJoin(answer: JoinAnswer): boolean {
    const waiting = this.awaitingJoin
    this.awaitingJoin = undefined
    waiting?.(answer)
    return waiting !== undefined
  }

  /** @returns whether a sync waited */
  answerSync(answer: SyncAnswer): boolean {
    const waiting = this.awaitingSync
    this.awaitingSync = undefined
    waiting?.(answer)
    return waiting !== undefined
  }
}
