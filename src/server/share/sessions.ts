/**
 * Share sessions remember the partitions of each member of a share group, so that its ShareFetch
 * requests name only changes. A session opens with epoch 0, closes with epoch −1 or with its
 * connection, and counts up by one with each request in between.
 *
 * Kafka: server/share/session/ShareSessionCache.java, SharePartitionManager.java
 */
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import type { SharePartitionKey } from './state-log.ts'

export const OPENING_EPOCH = 0
export const CLOSING_EPOCH = -1

/** A member of a share group. */
export interface ShareMember {
  readonly groupId: string
  readonly memberId: string
}

/** A partition of a session. */
export interface SessionPartition extends SharePartitionKey {
  /** The `coordinatorKeyOf` the share partition. */
  readonly name: string
  /**
   * Whether the next response lists the partition even without records, as it does after the
   * partition has been added or has had an error.
   */
  mustRespond: boolean
}

export interface ShareSession extends ShareMember {
  /** The epoch that the next request must have. */
  epoch: number
  isClosed: boolean
  /** The partitions by their names. One that has given records moves to the end, so that all get their turn. */
  readonly partitions: Map<string, SessionPartition>
}

export interface ShareSessionOptions {
  readonly maxSessions: number
  /** The limit for the partitions of all sessions together. */
  readonly maxPartitions: number
  /** Called when a session ends, unless a new session of its member replaces it. */
  readonly onClosed: (session: ShareSession) => void
}

export class ShareSessions {
  readonly #options: ShareSessionOptions
  /** Each session, with the function that stops watching its connection, by {@link nameOf}. */
  readonly #sessions = new Map<string, { session: ShareSession; unwatch: () => void }>()
  #partitionCount = 0

  constructor(options: ShareSessionOptions) {
    this.#options = options
  }

  /**
   * Opens a session without partitions, in place of an earlier one of the member.
   * @param disconnected a signal that aborts when the member's connection is closed
   */
  open({ groupId, memberId }: ShareMember, disconnected: AbortSignal): ShareSession | ErrorName {
    const session: ShareSession = {
      groupId,
      memberId,
      epoch: 1,
      isClosed: false,
      partitions: new Map(),
    }
    const earlier = this.#sessions.get(nameOf(session))?.session
    if (earlier !== undefined) this.#remove(earlier)
    if (disconnected.aborted) return 'SHARE_SESSION_NOT_FOUND'
    if (this.#sessions.size >= this.#options.maxSessions) return 'SHARE_SESSION_LIMIT_REACHED'
    const close = (): void => this.close(session)
    disconnected.addEventListener('abort', close)
    const unwatch = (): void => disconnected.removeEventListener('abort', close)
    this.#sessions.set(nameOf(session), { session, unwatch })
    return session
  }

  /** Finds the session of a request that does not open one, and counts its epoch. */
  resume(member: ShareMember, epoch: number): ShareSession | ErrorName {
    const session = this.#sessions.get(nameOf(member))?.session
    if (session === undefined) return 'SHARE_SESSION_NOT_FOUND'
    if (epoch === CLOSING_EPOCH) return session
    if (epoch !== session.epoch) return 'INVALID_SHARE_SESSION_EPOCH'
    session.epoch = epoch === MAX_INT32 ? 1 : epoch + 1
    return session
  }

  /** Adds and then removes partitions. A session that exceeds the limit with them is closed. */
  update(
    session: ShareSession,
    added: readonly SessionPartition[],
    forgotten: readonly SessionPartition[],
  ): ErrorName {
    const { partitions } = session
    this.#partitionCount -= partitions.size
    for (const partition of added) partitions.getOrInsert(partition.name, partition)
    for (const { name } of forgotten) partitions.delete(name)
    this.#partitionCount += partitions.size
    if (this.#partitionCount <= this.#options.maxPartitions) return 'NONE'
    this.close(session)
    return 'SHARE_SESSION_LIMIT_REACHED'
  }

  close(session: ShareSession): void {
    if (session.isClosed) return
    this.#remove(session)
    this.#options.onClosed(session)
  }

  closeGroup(groupId: string): void {
    for (const { session } of this.#sessions.values())
      if (session.groupId === groupId) this.close(session)
  }

  #remove(session: ShareSession): void {
    session.isClosed = true
    this.#partitionCount -= session.partitions.size
    this.#sessions.get(nameOf(session))?.unwatch()
    this.#sessions.delete(nameOf(session))
  }
}

function nameOf({ groupId, memberId }: ShareMember): string {
  return `${memberId.length}:${memberId}${groupId}`
}
