/** Finds the paths that only their content can explain, without loading the code that reads it. */
import { realpathSync, statSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { parseFileName } from '../../storage/index.ts'
import { isRedpandaName } from '../locate/below.ts'
import { FIXED_NAMES } from '../locate/file-target.ts'
import { parseObjectName } from '../tiered/object-names.ts'
import { isInStore } from './store-paths.ts'

/** What messages call `-`, on every platform. Unlike `-`, it can begin a path into an archive. */
export const STDIN_PATH = '/dev/stdin'

/** A stream, or a file whose name does not tell what it is. */
export interface LoosePath {
  /** As messages name it. */
  readonly shown: string
  /** Where the file is after links were followed; undefined for a stream. */
  readonly file: string | undefined
}

/** Whether Kafka, its tiered storage or Redpanda gives files such a name. */
export function isKnownName(name: string): boolean {
  return (
    FIXED_NAMES.includes(name) ||
    isRedpandaName(name) ||
    (parseFileName(name) ?? parseObjectName(name)?.segmentId) !== undefined
  )
}

/** The stream or the file on the disk that a path names or leads into, unless a name explains it. */
export function findLoosePath(path: string): LoosePath | undefined {
  if (isInStore(path)) return undefined
  for (let shown = path; shown !== dirname(shown); shown = dirname(shown)) {
    const stat = ifThere(() => statSync(shown))
    if (stat?.isDirectory() === true) return undefined
    if (path === '-') return { shown: STDIN_PATH, file: undefined }
    const file = stat?.isFile() === true ? ifThere(() => realpathSync(shown)) : undefined
    if (file !== undefined) return isKnownName(basename(file)) ? undefined : { shown, file }
    if (shown === STDIN_PATH || stat?.isFIFO() === true) return { shown, file }
  }
  return undefined
}

function ifThere<T>(look: () => T): T | undefined {
  try {
    return look()
  } catch {
    return undefined // whoever opens the path says why
  }
}
