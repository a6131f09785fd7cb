/**
 * The `--decoder` flag, which names a kind of topic whose records are decoded. That is one of
 * Kafka's internal topics, or a topic of MirrorMaker or Debezium, whose pair decoder decodes both
 * keys and values. cli/flags/value-decoder.ts has the flags that decode keys and values separately.
 */
import { Flags } from '@oclif/core'
import { isPairDecoder, PAIR_DECODERS, type PairDecoder } from '../../formats/decode/decoding.ts'
import { DECODER_CHOICES, type DecoderChoice } from '../../read/print/decoder-choice.ts'

/** `--decoder` for `read` and `dump`, which can also decode Kafka's internal topics. */
export const decoderFlag = Flags.option({
  summary: "Decode this kind of topic; auto knows only Kafka's own, by name.",
  options: [...DECODER_CHOICES, ...PAIR_DECODERS],
  helpGroup: 'FORMAT',
  default: 'auto' as const,
})()

/** `--decoder` for the commands that do not decode Kafka's internal topics. */
export const pairDecoderFlag = Flags.option({
  summary: 'Decode the keys and values of a topic of MirrorMaker or Debezium.',
  options: PAIR_DECODERS,
  helpGroup: 'FORMAT',
})()

/**
 * Returns the decoder for Kafka's internal topics that `--decoder` asks for. That is `none` for a
 * pair decoder, which `decodingOptionsOf` handles instead.
 */
export function internalChoiceOf(decoder: DecoderChoice | PairDecoder): DecoderChoice {
  return isPairDecoder(decoder) ? 'none' : decoder
}
