import { decoderOfTopic, INTERNAL_DECODERS } from '../../internal-topics/internal-topics.ts'
import type { Encodings } from './record-json.ts'

/** `auto` goes by the topic's name, `none` leaves records as bytes. */
export const DECODER_CHOICES = ['auto', ...INTERNAL_DECODERS, 'none'] as const

export type DecoderChoice = (typeof DECODER_CHOICES)[number]

/**
 * The encodings of a topic's records with their decoder, if there is one: whoever asks for base64 or hex wants bytes, unless a
 * decoder is named.
 */
export function withDecoder(encodings: Encodings, choice: DecoderChoice, topic: string): Encodings {
  const isText = encodings.key === 'utf8' && encodings.value === 'utf8'
  if (choice === 'none' || (choice === 'auto' && !isText)) return encodings
  return { ...encodings, decoder: choice === 'auto' ? decoderOfTopic(topic) : choice }
}
