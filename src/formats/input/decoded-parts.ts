import { InvalidArgumentError } from '../../base/errors.ts'
import type { PartDescription } from '../export/description.ts'

type Part = 'key' | 'value'

/** The decoders of those parts of an export whose text is not what their records had. */
export type Decoders = Readonly<Partial<Record<Part, string | undefined>>>

/** Whether a decoder has left the bytes as they were, but for their spelling. Kafka's serializer writes a UUID as its text. */
export function keepsBytes({ as, decoder = 'json', hasSchemaIds }: PartDescription): boolean {
  if (/^(?:json.?)?schema$/.test(decoder)) return hasSchemaIds === false
  return decoder === 'json' || ((decoder === 'string' || decoder === 'uuid') && as !== 'json')
}

/**
 * The consumers of a topic cannot read the text of its decoded keys or values.
 *
 * @param decoder undefined if the row does not name it
 * @param hasFlags whether the command can choose columns
 */
export function decodedError(
  part: Part,
  decoder: string | undefined,
  hasFlags: boolean,
): InvalidArgumentError {
  const how = decoder === undefined ? '' : ` with the decoder ${decoder}`
  const keeps = `an export without --${part}-decoder keeps the bytes`
  const back = /^(?:avro|protobuf|(?:json.?)?schema|debezium)$/.test(decoder ?? 'avro')
    ? `${keeps}, --${part}-subject NAME or --${part}-schema FILE encodes it again`
    : keeps
  const flag = `${hasFlags ? '' : '"kafkats import" with '}--${part}-column ${part}`
  return new InvalidArgumentError(
    `the ${part} was decoded${how}, so it would not get its original bytes`,
    { hint: `${back}, and ${flag} takes it as text or JSON` },
  )
}
