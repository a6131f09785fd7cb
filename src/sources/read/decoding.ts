import type { HintFor } from './hinted-source.ts'
import type { SourcesWrapper } from './record-source.ts'

/** What a search needs of the decoders in `formats/decode`. */
export interface Decoding {
  /** Makes the records of partitions come decoded. */
  readonly decoded: SourcesWrapper
  /** Leaves out the latest records whose decoded values say that their keys are deleted. */
  readonly withoutDeleted?: SourcesWrapper | undefined
  readonly hintFor: HintFor
  readonly keyDecoder?: string | undefined
  /** The same decoders for another thread. Undefined with a user's decoder, which may keep state. */
  readonly message?: DecodingMessage | undefined
}

/** Plain data. */
export interface DecodingMessage {
  readonly options: object
  /** It grows whenever a record shows the decoders something new. */
  readonly findings: Map<string, unknown>
}
