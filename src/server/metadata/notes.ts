/**
 * Builds the notes that a starting broker gives its operator about the metadata and the side files
 * (indexes, snapshots and checkpoints) of a log directory. Each note is one sentence.
 */
import { join } from 'node:path'
import {
  type BrokerLogs,
  readSideFiles,
  damagedLogDirFiles,
  readFailureOf,
  type FileSystem,
  META_PROPERTIES_NAME,
  readMetaProperties,
} from '../../storage/index.ts'
import type {
  FoundMetadata,
  ReadableMetadata,
} from '../../kafka/internal-topics/metadata/read-metadata-image.ts'

/** Returns notes on the damaged metadata that a read-only broker has to do without. */
export function damagedMetadataNotes({ notes, error }: ReadableMetadata): readonly string[] {
  if (error === undefined) return notes
  const why = `the metadata log cannot be read, so topics come from the directory names and have default configs: ${error.message}`
  return [...notes, why]
}

/**
 * Returns notes on metadata that the broker does not apply: records of a newer Kafka, ACLs without
 * an authorizer, or metadata that was in ZooKeeper.
 */
export function metadataNotes(
  fs: FileSystem,
  logDir: string,
  found: FoundMetadata | undefined,
  hasAuthorizer = false,
): readonly string[] {
  if (found !== undefined) {
    const { newerRecords, accessControlEntries: entries } = found
    const newer = `a newer Kafka wrote metadata records that are left out: ${newerRecords.toString()}`
    const count = `${entries} access control ${entries === 1 ? 'entry' : 'entries'}`
    const open = `the metadata has ${count}, but without authorizer.class.name every client that can connect may do everything`
    return [
      ...(newerRecords.isEmpty ? [] : [newer]),
      ...(entries === 0 || hasAuthorizer ? [] : [open]),
    ]
  }
  const path = join(logDir, META_PROPERTIES_NAME)
  const isUnknown = !fs.exists(path) || readFailureOf(fs, path, readMetaProperties) !== undefined
  if (isUnknown || readMetaProperties(fs, path).version > 0) return []
  return [
    'the directory belongs to a Kafka whose metadata was in ZooKeeper, so configs, users, quotas and ACLs are unknown and defaults are used',
  ]
}

/** Returns a note for each side file that a read-only broker cannot read and therefore ignores. */
export function sideFileNotes(fs: FileSystem, logs: BrokerLogs): readonly string[] {
  const damaged = [
    ...logs.directories.flatMap(({ path }) => damagedLogDirFiles(fs, path)),
    ...[...logs.logs.values()].flatMap(({ log }) => readSideFiles(fs, log.dir).damageOfFile),
  ]
  return damaged.map(({ file, reason }) => `${file} cannot be read and is left out: ${reason}`)
}
