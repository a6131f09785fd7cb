import { type Endpoint, VOTERS_RECORD } from '../../protocol/messages/voters-record.ts'
import { ProtocolReader } from '../../protocol/reader.ts'
import type { MetadataLog } from './log.ts'

export interface Quorum {
  /** `controller.quorum.voters` names the voters of a static quorum, and the metadata log those of a dynamic one. */
  readonly kind: 'static' | 'dynamic'
  /** Empty if neither the log nor `quorum-state` names them. */
  readonly voters: readonly QuorumVoter[]
}

export interface QuorumVoter {
  readonly id: number
  /** Null in a static quorum. */
  readonly directoryId: string | null
  readonly listeners: readonly Endpoint[]
}

/** The quorum at the end of a metadata log. Registered controllers include removed voters, so they give only the addresses. */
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
