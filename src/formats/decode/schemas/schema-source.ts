/**
 * Defines the interface through which decoders fetch schemas, and implements it for a schema file
 * or a directory of them.
 */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { findFile, ifReachable } from '../../../base/platform/file-identity.ts'
import { ifIntact, throwIfMachineFailure } from '../../../base/machine-failure.ts'
import { isSystemError, messageOf } from '../../../base/platform/system-errors.ts'
import { decodeTextFile, readSmallFile, readTextFile } from '../../../base/text/text-file.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import { storageIoError } from '../../../storage/index.ts'
import { type FoundSchema, isDescriptorSet } from './schema-type.ts'

/**
 * Finds the schema with an id or GUID. An undefined `id` asks for the schema of bytes that name
 * none. Throws InvalidArgumentError if there is no such schema, and SchemaRegistryError if that
 * cannot be determined.
 *
 * @param subject a subject such as `orders-value`. It distinguishes the contexts of a registry,
 * each of which has its own ids.
 */
export interface SchemaSource {
  (id: string | undefined, subject: string): Promise<FoundSchema>
  /**
   * Returns the newest {@link MAX_VERSIONS} versions of a subject, oldest first. It is absent for
   * files, which have no subjects.
   */
  readonly versionsOf?: (subject: string) => Promise<readonly SchemaVersion[]>
}

export interface SchemaVersion {
  readonly id: number
  readonly schema: Schema
}

/**
 * The maximum number of versions that are read for a subject. Each costs a request to the registry,
 * and has to be parsed.
 */
export const MAX_VERSIONS = 100

/**
 * Returns a source that reads one file for all records, or a directory with a file for each id,
 * such as `7.avsc`. The imports of a `.proto` file are searched in its directory and in all those
 * above, because a file does not say where the paths of its imports begin.
 *
 * @param message the name of a Protobuf message, which chooses among the files of a descriptor set
 */
export function schemasInFiles(
  path: string,
  onNote?: (text: string) => void,
  message?: string,
): SchemaSource {
  const read = async (file: string): Promise<FoundSchema> => {
    const bytes = readSmallFile(resolve(file))
    if (!isDescriptorSet(bytes)) return { ...readSchema(file, bytes), path: file }
    const { schemaOfDescriptorSet } = await import('../protobuf/descriptor-set.ts')
    const schema = await schemaOfDescriptorSet(bytes, message, onNote).catch((cause: unknown) => {
      throwIfMachineFailure(cause)
      throw new InvalidArgumentError(`the descriptor set is invalid: ${messageOf(cause)}`, {
        file,
        cause,
      })
    })
    return { ...schema, path: file }
  }
  if (!existsSync(path)) throw new InvalidArgumentError(`${path}: no such schema`, { file: path })
  if (!statSync(path).isDirectory()) return () => read(path)
  return (id) => {
    const name = readdirSync(path).find((each) => each.replace(/\.[^.]*$/, '').toLowerCase() === id)
    if (name !== undefined) {
      const file = join(path, name)
      return read(file).catch((error: unknown) => {
        throw isSystemError(error) ? storageIoError('read', error.path ?? file, error) : error
      })
    }
    throw new InvalidArgumentError(
      id === undefined ? 'it names no schema' : `${path} has no schema with the id ${id}`,
      { file: path, hint: 'name files by their id, such as 7.avsc' },
    )
  }
}

/**
 * Matches the name of a schema file, which is an id or GUID. It excludes an export such as
 * `2026.csv`, which may be in the same directory.
 */
const ID_NAME = /^(?:\d+|[\da-f-]{36})(?:\.(?!(?:[ct]sv|ndjson|jsonl|parquet)$)[^.]*)?$/i
const IMPORT = /(?:^|;)\s*import\s+(?:public\s+|weak\s+)?["']([^"']+)["']/gm

/**
 * Reads a schema with the files that it imports.
 *
 * @param importedBy the chain of files that import this one. They are not read again, which ends a
 * cycle.
 */
function readSchema(path: string, bytes: Buffer, importedBy: readonly string[] = []): Schema {
  const file = resolve(path)
  const text = decodeTextFile(bytes, file)
  const importChain = [...importedBy, file]
  const references = importsOf(file, text)
    .filter(({ found }) => !importChain.includes(found))
    .map(({ name, found }) => ({
      name,
      schema: readSchema(found, readSmallFile(found), importChain),
    }))
  return { text, references }
}

/** Lists the files that {@link schemasInFiles} may read for a path, including imports. */
export function schemaFiles(path: string): string[] {
  const names = (ifReachable(() => readdirSync(path)) ?? []).filter((name) => ID_NAME.test(name))
  const files = new Set([resolve(path), ...names.map((name) => resolve(path, name))])
  for (const file of files) {
    // A pipe can be read only once.
    if (!file.endsWith('.proto') || findFile(file)?.isFile() !== true) continue
    const text = ifReachable(() => ifIntact(() => readTextFile(file))) ?? ''
    for (const { found } of importsOf(file, text)) files.add(found)
  }
  return [...files]
}

function importsOf(file: string, text: string): { name: string; found: string }[] {
  if (!file.endsWith('.proto')) return []
  return [...text.matchAll(IMPORT)].flatMap(([, name = '']) => {
    const found = findImport(dirname(file), name)
    return found === undefined ? [] : [{ name, found }]
  })
}

function findImport(dir: string, name: string): string | undefined {
  const path = join(dir, name)
  if (existsSync(path)) return path
  const above = dirname(dir)
  return above === dir ? undefined : findImport(above, name)
}
