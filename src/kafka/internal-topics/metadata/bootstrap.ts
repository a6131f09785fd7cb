import { join } from 'node:path'
import { CorruptSnapshotError } from '../../../base/errors.ts'
import { readAnyMetadataRecord } from '../../protocol/metadata-record.ts'
import { type FileSystem, replaceFile } from '../../../storage/index.ts'
import { snapshotBytes } from './kraft-control.ts'
import { walkMetadataFile } from './walk-metadata-file.ts'
import { NewerRecords } from './newer-records.ts'
import { ELR_FEATURE, featuresAt, METADATA_VERSION_FEATURE } from './releases.ts'
import { encodeMetadataRecord } from './record-version.ts'
import { BOOTSTRAP_NAME } from './metadata-log.ts'

/** The metadata records with which a new cluster begins, as `bootstrap.checkpoint` holds them. */
export interface Bootstrap {
  /** The level of metadata.version that the records set. */
  readonly level: number
  /** The encoded values of the records. */
  readonly values: readonly Buffer[]
  /** Whether the records enable eligible leader replicas (KIP-966). */
  readonly hasElr: boolean
}

/** Returns the records that `kafka-storage format` writes for a level of metadata.version. */
export function bootstrapAt(level: number): Bootstrap {
  const values = featuresAt(level).map(([name, featureLevel]) =>
    encodeMetadataRecord({ type: 'FeatureLevelRecord', value: { name, featureLevel } }, level),
  )
  return bootstrapOf(values, BOOTSTRAP_NAME)
}

/** Writes `bootstrap.checkpoint` as `kafka-storage format` up to 4.3 does, unless it exists. */
export function writeBootstrap(
  fs: FileSystem,
  logDir: string,
  bootstrap: Bootstrap,
  nowMs: bigint,
): void {
  const path = join(logDir, BOOTSTRAP_NAME)
  if (fs.exists(path)) return
  replaceFile(fs, path, snapshotBytes({ epoch: 0, timestamp: nowMs }, bootstrap.values))
}

/** Reads a log directory's `bootstrap.checkpoint`. Returns undefined if the file does not exist. */
export function readBootstrap(fs: FileSystem, logDir: string): Bootstrap | undefined {
  const path = join(logDir, BOOTSTRAP_NAME)
  if (!fs.exists(path)) return undefined
  const values: Buffer[] = []
  const end = walkMetadataFile(fs, path, 0n, (batch) => {
    if (batch.isControl) return
    for (const { value } of batch.records()) if (value !== null) values.push(Buffer.from(value))
  })
  if (end.fault !== undefined) {
    throw new CorruptSnapshotError(`${BOOTSTRAP_NAME}: ${end.fault.message}`, {
      file: path,
      position: end.position,
      hint: REMOVE_HINT,
      cause: end.fault,
    })
  }
  return bootstrapOf(values, path)
}

const REMOVE_HINT =
  'remove the file, and the broker writes a new one for the newest metadata.version at startup'

/**
 * Builds a {@link Bootstrap} from encoded records.
 * @param file the path that errors name
 * @throws CorruptSnapshotError if the records do not set metadata.version
 * @throws UnsupportedVersionError if a newer Kafka wrote one of them
 */
export function bootstrapOf(values: readonly Buffer[], file: string): Bootstrap {
  const features = new Map<string, number>()
  const newerRecords = new NewerRecords()
  for (const value of values) {
    const { record, newer } = readAnyMetadataRecord(value)
    if (newer !== undefined) newerRecords.add(newer)
    if (record?.type === 'FeatureLevelRecord') {
      features.set(record.value.name, record.value.featureLevel)
    }
  }
  newerRecords.ensureNone(file)
  const level = features.get(METADATA_VERSION_FEATURE)
  if (level === undefined) {
    throw new CorruptSnapshotError(`${file} does not set ${METADATA_VERSION_FEATURE}`, {
      file,
      hint: REMOVE_HINT,
    })
  }
  return { level, values, hasElr: (features.get(ELR_FEATURE) ?? 0) > 0 }
}
