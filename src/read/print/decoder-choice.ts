/**
 * Chooses the decoder with which `read` prints the records of Kafka's internal topics, such as
 * `__consumer_offsets`.
 */
import { decoderOfTopic, INTERNAL_DECODERS } from '../../kafka/internal-topics/internal-topics.ts'
import type { Encodings } from './record-json.ts'

/**
 * The values of `--decoder` for internal topics. `auto` chooses by the topic's name, and `none`
 * leaves records as bytes.
 */
export const DECODER_CHOICES = ['auto', ...INTERNAL_DECODERS, 'none'] as const

export type DecoderChoice = (typeof DECODER_CHOICES)[number]

/**
 * Returns the encodings with the decoder for a topic added, if it has one. A user who asks for
 * base64 or hex wants the bytes, so `auto` then chooses no decoder.
 */
export function withDecoder(encodings: Encodings, choice: DecoderChoice, topic: string): Encodings {
  const isText = encodings.key === 'utf8' && encodings.value === 'utf8'
  if (choice === 'none' || (choice === 'auto' && !isText)) return encodings
  return { ...encodings, decoder: choice === 'auto' ? decoderOfTopic(topic) : choice }
}
