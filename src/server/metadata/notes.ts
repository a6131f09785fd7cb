import { join } from 'node:path'
import {
  type BrokerLogs,
  readSideFiles,
  damagedRootFiles,
  damageOf,
  type FileSystem,
  META_PROPERTIES_NAME,
  readMetaProperties,
} from '../../storage/index.ts'
import type {
  FoundMetadata,
  ReadableMetadata,
} from '../../internal-topics/metadata/read-metadata-image.ts'

/** What a mount has to do without in the metadata, one sentence each. */
export function damagedMetadataNotes({ notes, error }: ReadableMetadata): readonly string[] {
  if (error === undefined) return notes
  const why = `the metadata log cannot be read, so topics come from the directory names and have default configs: ${error.message}`
  return [...notes, why]
}

/** What an operator should know of the metadata of a directory, one sentence each. */
export function metadataNotes(
  fs: FileSystem,
  root: string,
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
  const path = join(root, META_PROPERTIES_NAME)
  const isUnknown = !fs.exists(path) || damageOf(fs, path, readMetaProperties) !== undefined
  if (isUnknown || readMetaProperties(fs, path).version > 0) return []
  return [
    'the directory belongs to a Kafka whose metadata was in ZooKeeper, so configs, users, quotas and ACLs are unknown and defaults are used',
  ]
}

/** What a mount has to do without, because a file beside the logs cannot be read, one sentence each. */
export function sideFileNotes(fs: FileSystem, logs: BrokerLogs): readonly string[] {
  const damaged = [
    ...logs.directories.flatMap(({ path }) => damagedRootFiles(fs, path)),
    ...[...logs.logs.values()].flatMap(({ log }) => readSideFiles(fs, log.dir).damaged),
  ]
  return damaged.map(({ file, reason }) => `${file} cannot be read and is left out: ${reason}`)
}
