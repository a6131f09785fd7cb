/**
 * An export that was made with `--key-decoder` or `--value-decoder` holds decoded text in place of
 * the records' bytes. Importing that text would give records that the topic's consumers cannot
 * read, so the input's readers use this file to detect and refuse it.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import type { PartDescription } from '../export/description.ts'
import type { Part } from '../decode/part.ts'

/**
 * The name of the decoder for each part of an export, key or value, whose text differs from the
 * records' original bytes.
 */
export type PartDecoderNames = Readonly<Partial<Record<Part, string | undefined>>>

/**
 * Whether a decoder's output is the original bytes, apart from their spelling. That includes
 * `uuid`, because Kafka's serializer writes a UUID as text.
 */
export function keepsBytes({ as, decoder = 'json', hasSchemaIds }: PartDescription): boolean {
  if (/^(?:json.?)?schema$/.test(decoder)) return hasSchemaIds === false
  return decoder === 'json' || ((decoder === 'string' || decoder === 'uuid') && as !== 'json')
}

/**
 * Returns the error for importing a decoded key or value.
 *
 * @param decoder The decoder's name; undefined if the row does not give it.
 *
 * @param hasFlags Whether the running command has the flags that choose columns, as `import` does.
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
