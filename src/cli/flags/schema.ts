import { Flags, type Interfaces } from '@oclif/core'
import { basename, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { RecordEncoding } from '../../formats/encode/record-encoding.ts'
import { sourceTopicOf } from '../../operations/import/partition-filter.ts'
import type { Destination } from '../../operations/append/destination.ts'

/**
 * The flags with which `append` and `import` encode keys and values by a schema of Avro, Protobuf
 * or JSON Schema.
 */
export const schemaFlags = {
  'value-subject': Flags.string({
    summary: "Encode values by this subject's latest schema, or by that of NAME@VERSION.",
    helpValue: 'NAME',
    helpGroup: 'SCHEMA',
  }),
  'value-schema': Flags.string({
    summary:
      'Encode values by this file, which must be in the subject [default subject: TOPIC-value]; or take subjects from this _schemas-0.',
    helpValue: 'PATH',
    helpGroup: 'SCHEMA',
  }),
  'key-subject': Flags.string({
    summary: 'Encode keys by this subject.',
    helpValue: 'NAME',
    helpGroup: 'SCHEMA',
  }),
  'key-schema': Flags.string({
    summary: 'Encode keys by this file [default subject: TOPIC-key].',
    helpValue: 'PATH',
    helpGroup: 'SCHEMA',
  }),
  'schema-registry': Flags.string({
    summary: 'Ask this registry for subjects [default: _schemas-0 in the log directory].',
    helpValue: 'URL',
    helpGroup: 'SCHEMA',
  }),
  register: Flags.boolean({
    summary: 'Add a schema file to its subject if it is not there.',
    helpGroup: 'SCHEMA',
    dependsOn: ['schema-registry'],
  }),
  'native-json': Flags.boolean({
    summary:
      "Read values in Avro's JSON encoding or Protobuf's JSON mapping, as Confluent's console producers do.",
    helpGroup: 'SCHEMA',
  }),
  bytea: Flags.boolean({
    summary: 'Read \\x and hex digits in a field of bytes as PostgreSQL writes them.',
    helpGroup: 'SCHEMA',
  }),
  'already-decoded': Flags.boolean({
    summary: 'Encode a key or value even if its bytes or its base64 begin like the id of a schema.',
    helpGroup: 'SCHEMA',
  }),
  'already-encrypted': Flags.boolean({
    summary:
      'Write with a schema whose rules encrypt or change fields; the input must have that done.',
    helpGroup: 'SCHEMA',
  }),
}

/** The flags that are refused unless a subject or a schema is named too. */
const NEED_SCHEMA = [
  'schema-registry',
  'native-json',
  'bytea',
  'already-decoded',
  'already-encrypted',
] as const

export type SchemaFlags = Omit<Interfaces.InferredFlags<typeof schemaFlags>, 'json'>

/**
 * Looks up the schemas that the flags name, and returns the encoding of records by them, or
 * undefined if the flags name none. Throws InvalidArgumentError and SchemaRegistryError.
 */
export async function schemaEncodingOf(
  flags: SchemaFlags & {
    readonly 'dry-run'?: boolean
    readonly 'command-config'?: string | undefined
  },
  target: Destination,
  onNote: (text: string) => void,
): Promise<RecordEncoding | undefined> {
  const [key, value] = (['key', 'value'] as const).map((part) => {
    const choice = { subject: flags[`${part}-subject`], path: flags[`${part}-schema`] }
    return (choice.subject ?? choice.path) === undefined ? undefined : choice
  })
  const { 'schema-registry': registry, register: registers, 'dry-run': isDryRun = false } = flags
  if (registers && (key?.path ?? value?.path) === undefined)
    throw new InvalidArgumentError('--register needs --value-schema FILE or --key-schema FILE')
  if (key === undefined && value === undefined) {
    const given = NEED_SCHEMA.find((name) => (flags[name] ?? false) !== false)
    if (given === undefined) return undefined
    throw new InvalidArgumentError(`--${given} needs a schema to encode by`, {
      hint: 'add --value-subject NAME or --value-schema FILE, or the same for keys',
    })
  }
  const { recordEncodingOf } = await import('../../formats/encode/record-encoding.ts')
  const notation = { isNative: flags['native-json'], isBytea: flags.bytea }
  const { 'already-decoded': isDecoded, 'already-encrypted': isEncrypted } = flags
  return recordEncodingOf(
    { key, value },
    {
      ...placeOf(target),
      registry,
      loginFile: flags['command-config'],
      registers,
      isDryRun,
      notation,
      isDecoded,
      isEncrypted,
      onNote,
    },
  )
}

/**
 * Returns the destination's topic, which gives the default subjects, and as `beside` a partition
 * directory next to which `_schemas-0` is looked for.
 */
function placeOf(target: Destination): Record<'topic' | 'beside', string | undefined> {
  switch (target.kind) {
    case 'cluster':
      return { topic: target.cluster.topic, beside: undefined }
    case 'partition-dir':
      return { topic: sourceTopicOf(basename(resolve(target.dir))), beside: resolve(target.dir) }
    case 'log-dir':
      return { topic: target.topic, beside: resolve(target.logDir, `${target.topic ?? 'topic'}-0`) }
  }
}
