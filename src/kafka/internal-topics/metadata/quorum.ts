import { type Endpoint, VOTERS_RECORD } from '../../protocol/messages/voters-record.ts'
import { ProtocolReader } from '../../protocol/reader.ts'
import type { MetadataLog } from './metadata-log.ts'

/** The controllers that vote in a KRaft cluster. */
export interface Quorum {
  /** `controller.quorum.voters` names the voters of a static quorum, and the metadata log those of a dynamic one. */
  readonly kind: 'static' | 'dynamic'
  /** The voters, sorted by id. Empty if neither the log nor `quorum-state` names them. */
  readonly voters: readonly QuorumVoter[]
}

export interface QuorumVoter {
  readonly id: number
  /** The id of the voter's metadata directory, or null in a static quorum. */
  readonly directoryId: string | null
  readonly listeners: readonly Endpoint[]
}

/**
 * Returns the quorum at the end of a metadata log. The registrations of controllers supply only
 * addresses, because they also include voters that were removed.
 */
export function quorumOf({
  snapshotStart: { quorum },
  voters: ids,
  state,
}: Pick<MetadataLog, 'snapshotStart' | 'voters' | 'state'>): Quorum {
  const voters =
    quorum === undefined
      ? ids.map((id) => ({
          id,
          directoryId: null,
          listeners:
            state.controllers
              .get(id)
              ?.endPoints.map(({ name, host, port }) => ({ name, host, port })) ?? [],
        }))
      : VOTERS_RECORD.read(new ProtocolReader(quorum.votersValue), 0).voters.map((voter) => ({
          id: voter.voterId,
          directoryId: voter.voterDirectoryId,
          listeners: voter.endpoints,
        }))
  return {
    kind: quorum === undefined ? 'static' : 'dynamic',
    voters: voters.sort((a, b) => a.id - b.id),
  }
}
