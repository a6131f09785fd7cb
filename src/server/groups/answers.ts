/**
 * The results of JoinGroup, SyncGroup and LeaveGroup, which the group coordinator returns and the
 * request handlers encode.
 */
import type { ErrorName } from '../../base/error-codes.ts'

/** The result of a JoinGroup request, with the fields of the newest version of the response. */
export interface JoinAnswer {
  readonly error: ErrorName
  readonly memberId: string
  /** The group's generation, or −1 if the member was refused. */
  readonly generation: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  /** The leader's member id, or the empty string if the member was refused. */
  readonly leader: string
  /**
   * Whether the leader must keep the current assignment instead of computing one, although it
   * receives the members (KIP-814).
   */
  readonly skipAssignment: boolean
  /** All members of the group in the leader's answer. The list is empty for the other members. */
  readonly members: readonly JoinedMember[]
}

export interface JoinedMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly metadata: Buffer
}

export interface SyncAnswer {
  readonly error: ErrorName
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly assignment: Buffer
}

export interface LeaveAnswer {
  readonly error: ErrorName
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly error: ErrorName
  }[]
}

export const NO_ASSIGNMENT = Buffer.alloc(0)

export function refusedJoin(error: ErrorName, memberId: string): JoinAnswer {
  return {
    error,
    memberId,
    generation: -1,
    protocolType: null,
    protocolName: null,
    leader: '',
    skipAssignment: false,
    members: [],
  }
}

export function refusedSync(error: ErrorName): SyncAnswer {
  return { error, protocolType: null, protocolName: null, assignment: NO_ASSIGNMENT }
}

/** Assignments by member id, as they go into the group's record. */
export type GroupAssignments = ReadonlyMap<string, Buffer>
