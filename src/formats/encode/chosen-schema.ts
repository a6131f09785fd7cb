/**
 * Finds the schema with which an append encodes its keys or values, from `--key-subject` and
 * `--key-schema` or the same flags for values. The schema comes from a file, a schema registry or a
 * `_schemas` partition on disk.
 */
import { statSync } from 'node:fs'
import { basename } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { SCHEMAS_PARTITION } from '../../kafka/internal-topics/internal-topics.ts'
import type { Schema } from '../../kafka/schema-types/schema.ts'
import { nodeLayoutOf } from '../../sources/locate/resolve-path.ts'
import { refuseStore } from '../../sources/mount/store-paths.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { findSchemasPartition, schemasBeside } from '../decode/schemas/topic.ts'
import { quotedExcerpt } from '../input/record-groups.ts'
import { avroSerializer } from './avro/serializer.ts'
import { jsonSchemaSerializer } from './json-schema.ts'
import { protobufSerializer } from './protobuf.ts'
import { RegistrySubjects } from './registry-subjects.ts'
import { type RuleCheck, ruleChecksOf } from './data-contract-rules.ts'
import { readSchemaFile } from './schema-file.ts'
import type { Serializer } from './serializer.ts'
import type { SchemaWithId, Subjects } from './subjects.ts'
import { subjectsInTopic } from './topic-subjects.ts'
import type { Part } from '../decode/part.ts'

/**
 * The flags that name the schema of the keys or of the values. For Protobuf, either may end in
 * `#Message`.
 */
export interface SchemaChoice {
  /** The subject, as `NAME` or `NAME@VERSION`. */
  readonly subject: string | undefined
  /**
   * The path of a schema file, or of a directory that is or contains the partition of `_schemas`.
   */
  readonly path: string | undefined
}

export interface SchemaOptions {
  readonly registry: string | undefined
  /** The file that may contain the credentials for the registry. */
  readonly loginFile?: string | undefined
  /** Whether a schema file that the registry lacks is registered (`--register`). */
  readonly registers: boolean
  readonly isDryRun: boolean
  /** Whether the fields that a rule of the schema encrypts are already encrypted in the input. */
  readonly isEncrypted: boolean
  /**
   * The destination topic, which gives the default subject. Undefined if the records go to several
   * topics.
   */
  readonly topic: string | undefined
  /**
   * A partition directory in the destination's log directory, which need not exist. Without a
   * registry, `_schemas` is looked for beside it.
   */
  readonly beside: string | undefined
  readonly onNote: (text: string) => void
}

export interface ChosenSchema {
  readonly serializer: Serializer
  /** The schema's id. It is 0 until the schema is registered. */
  readonly id: number
  readonly ruleChecks: readonly RuleCheck[]
  /**
   * Registers the schema, and returns it with its id. Absent if the schema needs no registration.
   */
  readonly register?: () => Promise<ChosenSchema>
}

const SUBJECT = /^(.*?)(?:@(?:(\d+)|latest))?(?:#([\w.]+))?$/s
const PATH = /^(.*?)(?:#([\w.]+))?$/s

/**
 * Finds and compiles the schema of the keys or values, without registering it. Throws
 * InvalidArgumentError and SchemaRegistryError.
 */
export async function chooseSchema(
  part: Part,
  choice: SchemaChoice,
  options: SchemaOptions,
): Promise<ChosenSchema> {
  // The subject is `NAME@VERSION#Message` and the path is `FILE#Message`, with optional endings.
  // The path's message takes precedence.
  const [, subjectName, version, subjectMessage] = SUBJECT.exec(choice.subject ?? '') ?? []
  const [, path = '', message = subjectMessage] = PATH.exec(choice.path ?? '') ?? []
  const subject = subjectName || (options.topic && `${options.topic}-${part}`)
  if (subject === undefined) {
    throw new InvalidArgumentError(`the subject of the ${part}s is unknown without a topic`, {
      hint: `give --${part}-subject NAME or --topic NAME`,
    })
  }
  refuseStore(path)
  const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
  if (choice.path !== undefined && !isDirectory) {
    if (version === undefined) return chooseFromFile(part, { path, subject, message }, options)
    throw new InvalidArgumentError(`both ${path} and the version ${version} name a schema`, {
      hint: `leave out --${part}-schema or @${version}`,
    })
  }
  const subjects = await (isDirectory ? subjectsIn(path, options) : findSubjects(options))
  if (subjects === undefined) {
    throw new InvalidArgumentError(`--${part}-subject needs a schema registry`, {
      hint: `give --schema-registry URL, or --${part}-schema with a directory that holds ${SCHEMAS_PARTITION}`,
    })
  }
  const found = await subjects.findVersion(subject, version === undefined ? version : +version)
  const name = `${version === undefined ? '' : `version ${version} of the `}subject ${quotedExcerpt(subject)}`
  if (found === undefined) throw new InvalidArgumentError(`${subjects.place} has no ${name}`)
  return withRuleChecks(await compile(found.schema, message, name, options), found, options)
}

async function withRuleChecks(
  serializer: Serializer,
  version: SchemaWithId,
  options: SchemaOptions,
): Promise<ChosenSchema> {
  const ruleChecks = await ruleChecksOf(version, options.isEncrypted, options.onNote)
  return { serializer, id: version.id, ruleChecks }
}

async function chooseFromFile(
  part: Part,
  file: { readonly path: string; readonly subject: string; readonly message: string | undefined },
  options: SchemaOptions,
): Promise<ChosenSchema> {
  const { path, subject, message } = file
  const schema = await readSchemaFile(path, options.onNote, message)
  const serializer = await compile(schema, message, path, options)
  const subjects = await findSubjects(options, options.registers)
  const found =
    subjects === undefined
      ? { id: idInName(path), schema }
      : await subjects.findSchema(subject, schema)
  if (found !== undefined) {
    // Consumers resolve Protobuf's message indexes in the registered text, so the serializer must
    // be compiled from that text.
    const stored =
      found.schema === schema ? serializer : await compile(found.schema, message, path, options)
    return withRuleChecks(stored, found, options)
  }
  // The subject lacks the schema. Only a running registry can add it, and only with `--register`.
  if (!(subjects instanceof RegistrySubjects && options.registers)) {
    const url = options.registry === undefined ? '--schema-registry URL with ' : ''
    throw new InvalidArgumentError(
      `${subjects?.place} does not have ${path} in the subject ${quotedExcerpt(subject)}`,
      {
        hint: `${url}--register adds it, and --${part}-subject NAME alone takes a subject's latest version`,
      },
    )
  }
  await subjects.checkNew(subject, schema)
  // A new version inherits the rules of the latest one.
  const expected = { ...(await subjects.findVersion(subject)), id: 0, schema }
  const register = async (): Promise<ChosenSchema> => {
    // A dry run keeps the id 0, which is never written to a log.
    const added = options.isDryRun ? expected : await subjects.register(subject, schema)
    const how = options.isDryRun ? 'would be registered' : `is registered with the id ${added.id}`
    options.onNote(`${path} ${how} in the subject ${quotedExcerpt(subject)}`)
    return withRuleChecks(serializer, added, options)
  }
  return { ...(await withRuleChecks(serializer, expected, options)), register }
}

/**
 * Takes the schema id from a file name such as `7.avsc`, for use without a registry. The schema
 * directories that `read` takes are named the same way.
 */
function idInName(path: string): number {
  const id = /^(\d{1,9})\.[^.]*$/.exec(basename(path))?.[1]
  if (id !== undefined) return Number(id)
  throw new InvalidArgumentError(`records need the id of ${path}, and no registry tells it`, {
    hint: 'give --schema-registry URL, or name the file after its id, such as 7.avsc',
  })
}

async function findSubjects(
  options: SchemaOptions,
  registers = false,
): Promise<Subjects | undefined> {
  const { registry, loginFile, beside: dir, onNote } = options
  if (registry !== undefined) return new RegistrySubjects(registry, loginFile, registers)
  const fs = diskFileSystem
  const partition = dir && schemasBeside({ fs, dir, node: nodeLayoutOf(fs, dir) })
  return partition === undefined ? undefined : subjectsInTopic(partition, onNote)
}

function subjectsIn(dir: string, { onNote }: SchemaOptions): Promise<Subjects> {
  const partition = findSchemasPartition(dir)
  if (partition !== undefined) return subjectsInTopic(partition, onNote)
  throw new InvalidArgumentError(`${dir} holds no ${SCHEMAS_PARTITION}, so it has no subjects`, {
    hint: 'name one file in it, such as 7.avsc',
  })
}

async function compile(
  schema: Schema,
  message: string | undefined,
  name: string,
  { onNote }: SchemaOptions,
): Promise<Serializer> {
  try {
    if (schema.type === 'PROTOBUF') return await protobufSerializer(schema, message, onNote)
    if (message !== undefined) throw new Error(`only Protobuf has messages such as #${message}`)
    return schema.type === 'JSON'
      ? await jsonSchemaSerializer(schema)
      : await avroSerializer(schema)
  } catch (cause) {
    throwIfMachineFailure(cause)
    throw new InvalidArgumentError(`${name} cannot be used as a schema: ${messageOf(cause)}`, {
      cause,
    })
  }
}
