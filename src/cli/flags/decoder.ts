import { Flags } from '@oclif/core'
import {
  isOfMirrorMaker,
  MIRROR_MAKER_DECODERS,
  type MirrorMakerDecoder,
} from '../../formats/decode/mirror-maker.ts'
import { DECODER_CHOICES, type DecoderChoice } from '../../sources/read/decoder-choice.ts'

/** `--decoder`, for records of internal topics. */
export const decoderFlag = Flags.option({
  summary: "Decode an internal topic; auto knows only Kafka's own, by name.",
  options: [...DECODER_CHOICES, ...MIRROR_MAKER_DECODERS],
  helpGroup: 'FORMAT',
  default: 'auto' as const,
})()

/** `--decoder` for the commands that do not print Kafka's own topics decoded. */
export const mirrorMakerFlag = Flags.option({
  summary: 'Decode the keys and values of this topic of MirrorMaker.',
  options: MIRROR_MAKER_DECODERS,
  helpGroup: 'FORMAT',
})()

/** The choice for Kafka's own topics. `decodersOf` takes care of MirrorMaker's. */
export function internalChoiceOf(decoder: DecoderChoice | MirrorMakerDecoder): DecoderChoice {
  return isOfMirrorMaker(decoder) ? 'none' : decoder
}
