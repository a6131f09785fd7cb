import type { ErrorName } from '../../base/error-codes.ts'

/** What a member learns from joining, in the words of the newest version. */
export interface JoinAnswer {
  readonly error: ErrorName
  readonly memberId: string
  /** −1 if the member was refused. */
  readonly generation: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  /** Empty if the member was refused. */
  readonly leader: string
  /** The leader gets all members, and need not assign again. */
  readonly skipAssignment: boolean
  /** For the leader only. */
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
