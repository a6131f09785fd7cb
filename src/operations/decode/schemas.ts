import { existsSync, readdirSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { InvalidArgumentError } from '../../errors.ts'
import { messageOf } from '../../platform/system-errors.ts'
import { readTextFile } from '../../text/text-file.ts'

/** A schema as text, with those that it refers to. */
export interface Schema {
  readonly text: string
  /** By the names that the schema uses for them. */
  readonly references: readonly { readonly name: string; readonly schema: Schema }[]
}

/** Finds the schema of an id; `undefined` asks for that of bytes that name none. Throws InvalidArgumentError if there is none. */
export type SchemaSource = (id: string | undefined) => Promise<Schema>

const TIMEOUT_MS = 30_000
const MAX_REFERENCES = 100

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

const IMPORT = /(?:^|;)\s*import\s+(?:public\s+|weak\s+)?"([^"]+)"/gm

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

/** Asks Confluent's Schema Registry, or another with its REST API, once for each id. A user and password may be in the URL. */
export function schemasAt(url: string): SchemaSource {
  let base: URL
  try {
    base = new URL(url.endsWith('/') ? url : `${url}/`)
  } catch (error) {
    throw new InvalidArgumentError(`"${url}" is not the URL of a schema registry`, { cause: error })
  }
  const { username, password } = base
  const headers: Record<string, string> = { accept: 'application/vnd.schemaregistry.v1+json' }
  if (username !== '') {
    const login = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`
    headers['authorization'] = `Basic ${Buffer.from(login).toString('base64')}`
  }
  base.username = ''
  base.password = ''
  const ask = async (path: string): Promise<RegistryAnswer> => {
    const from = new URL(path, base)
    let response: Response
    try {
      response = await fetch(from, { headers, signal: AbortSignal.timeout(TIMEOUT_MS) })
    } catch (error) {
      const cause = error instanceof Error && error.cause !== undefined ? error.cause : error
      throw new InvalidArgumentError(`${from.href} cannot be reached: ${messageOf(cause)}`, {
        cause: error,
      })
    }
    const answer = (await response.json().catch(() => ({}))) as RegistryAnswer
    if (response.ok && typeof answer.schema === 'string') return answer
    const reason = answer.message ?? response.statusText
    throw new InvalidArgumentError(`${from.href} answered ${response.status}: ${reason}`)
  }
  let left = MAX_REFERENCES
  const resolve = async ({ schema = '', references = [] }: RegistryAnswer): Promise<Schema> => {
    const found: { name: string; schema: Schema }[] = []
    for (const { name, subject, version } of references) {
      if (left-- === 0) throw new InvalidArgumentError('a schema has too many references')
      const path = `subjects/${encodeURIComponent(subject)}/versions/${version}`
      found.push({ name, schema: await resolve(await ask(path)) })
    }
    return { text: schema, references: found }
  }
  return async (id) => {
    if (id === undefined) throw new InvalidArgumentError('it names no schema')
    left = MAX_REFERENCES
    return resolve(await ask(id.includes('-') ? `schemas/guids/${id}` : `schemas/ids/${id}`))
  }
}

interface RegistryAnswer {
  readonly schema?: string
  readonly message?: string
  readonly references?: readonly {
    readonly name: string
    readonly subject: string
    readonly version: number
  }[]
}
