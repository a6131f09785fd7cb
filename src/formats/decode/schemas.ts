import { existsSync, readdirSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { readTextFile } from '../../base/text/text-file.ts'
import type { Schema } from '../../schema-types/schema.ts'

/**
 * Finds the schema of an id; `undefined` asks for that of bytes that name none. Throws InvalidArgumentError if there is none, and
 * SchemaRegistryError if that cannot be found out.
 *
 * @param subject such as `orders-value`; it tells apart the contexts of a registry, each of which has its own ids
 */
export type SchemaSource = (id: string | undefined, subject: string) => Promise<Schema>

/**
 * A file for all records, or a directory with a file for each id, such as `7.avsc`. What a `.proto` file imports is looked for in its directory
 * and in those above, because a file does not say where the paths of its imports begin.
 */
export function schemasIn(path: string, onNote?: (text: string) => void): SchemaSource {
  const read = (file: string): Promise<Schema> => Promise.resolve(readSchema(file, onNote))
  if (!existsSync(path)) throw new InvalidArgumentError(`${path}: no such schema`, { file: path })
  if (!statSync(path).isDirectory()) return () => read(path)
  return (id) => {
    const name = readdirSync(path).find((each) => each.replace(/\.[^.]*$/, '') === id)
    if (name !== undefined) return read(join(path, name))
    throw new InvalidArgumentError(
      id === undefined ? 'it names no schema' : `${path} has no schema with the id ${id}`,
      { file: path, hint: 'name files by their id, such as 7.avsc' },
    )
  }
}

const IMPORT = /(?:^|;)\s*import\s+(?:public\s+|weak\s+)?["']([^"']+)["']/gm

/** @param importedBy files that wait for this one, which it does not read again */
function readSchema(
  path: string,
  onNote: ((text: string) => void) | undefined,
  importedBy: readonly string[] = [],
): Schema {
  const file = resolve(path)
  const text = readTextFile(file, onNote)
  const waiting = [...importedBy, file]
  const names = file.endsWith('.proto')
    ? [...text.matchAll(IMPORT)].map(([, name = '']) => name)
    : []
  const references = names.flatMap((name) => {
    const found = findImport(dirname(file), name)
    const isNew = found !== undefined && !waiting.includes(found)
    return isNew ? [{ name, schema: readSchema(found, onNote, waiting) }] : []
  })
  return { text, references }
}

function findImport(folder: string, name: string): string | undefined {
  const path = join(folder, name)
  if (existsSync(path)) return path
  const above = dirname(folder)
  return above === folder ? undefined : findImport(above, name)
}
