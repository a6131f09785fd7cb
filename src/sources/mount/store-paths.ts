/**
 * Classifies paths as ordinary, or as leading into a store, which is an S3 bucket or an archive.
 * These checks are separate from the code for stores, so that ordinary commands need not load that
 * code.
 */
import { statSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { InvalidArgumentError, NotAPartitionError } from '../../base/errors.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import {
  logDirOf,
  type FileSystem,
  holdsLog,
  isLogDir,
  isDirectory,
  parseFileName,
} from '../../storage/index.ts'
import { parseObjectName, WATERMARK_NAME } from '../tiered/object-names.ts'
import { OTHER_ARCHIVE } from '../locate/files/file-kind.ts'

const ARCHIVE_SUFFIX = /\.(?:tar|tar\.gz|tgz|zip)(?=$|[/\\])/gi
/**
 * Matches an S3 URL. The second slash is optional because joining paths removes it. Hadoop's tools
 * write `s3a` or `s3n`.
 */
const S3_URL = /^s3[an]?:\/\/?([^/]*)\/?(.*)$/is
const OTHER_URL = /^(gs|az|abfss?|wasbs?|https?):\/\//i

/** Splits an `s3://` URL into its bucket and key. Returns undefined for any other path. */
export function parseS3Url(
  path: string,
): { readonly bucket: string; readonly key: string } | undefined {
  const [, bucket, key] = S3_URL.exec(path) ?? []
  return bucket === undefined || key === undefined ? undefined : { bucket, key }
}

/**
 * Returns each prefix of a path that ends in the name of an archive, from the shortest to the
 * longest.
 */
export function archiveCandidates(path: string): string[] {
  return Array.from(path.matchAll(ARCHIVE_SUFFIX), (match) =>
    path.slice(0, match.index + match[0].length),
  )
}

/** Whether a path is in an S3 bucket, or is an archive on the disk or a path in one. */
export function isInStore(path: string): boolean {
  return parseS3Url(path) !== undefined || archiveCandidates(path).some(isFileOnDisk)
}

export function isFileOnDisk(path: string): boolean {
  try {
    return statSync(path).isFile()
  } catch {
    // The code that later opens the path reports the error.
    return false
  }
}

/**
 * Whether a path is a log directory, a partition directory or one of their files, and therefore
 * certainly not tiered storage. An unreadable path counts as ordinary, so that its reader reports
 * the failure.
 */
export function isOrdinary(path: string, fs: FileSystem): boolean {
  const absolute = resolve(path)
  const isOrdinaryDirectory = (): boolean => {
    if (isLogDir(fs, absolute)) return true
    const names = fs.list(absolute)
    return (
      !names.includes(WATERMARK_NAME) && names.some((name) => parseFileName(name) !== undefined)
    )
  }
  const isOrdinaryFile = (): boolean =>
    fs.exists(absolute) && parseObjectName(basename(absolute))?.segmentId === undefined
  return (
    bestEffort(() => (isDirectory(fs, absolute) ? isOrdinaryDirectory() : isOrdinaryFile())) ?? true
  )
}

/** Whether a directory outside of a log directory has no segment with Kafka's name, so that it may have renamed ones. */
export function lacksSegments(path: string, fs: FileSystem): boolean {
  const lacks = (): boolean =>
    isDirectory(fs, path) &&
    !isLogDir(fs, path) &&
    logDirOf(fs, path) === undefined &&
    !holdsLog(fs, path)
  return bestEffort(lacks) === true
}

/**
 * Throws InvalidArgumentError if a path is in a bucket or an archive. Call it for a path that will
 * be written to, or read as a plain file.
 */
export function refuseStore(path: string): void {
  if (!isInStore(path)) return
  const what = parseS3Url(path) === undefined ? 'an archive' : 'an S3 bucket'
  throw new InvalidArgumentError(`${path} is in ${what}, and a path on the disk is needed here`, {
    file: path,
    hint: 'kafkats never writes to buckets or archives; "kafkats copy" brings partitions from them to the disk',
  })
}

/** Throws InvalidArgumentError for the URL of an object storage other than S3. */
export function refuseOtherUrl(path: string): void {
  if (!OTHER_URL.test(path)) return
  throw new InvalidArgumentError(`${path} is not a URL that kafkats reads`, {
    file: path,
    hint: 'name s3://BUCKET/PREFIX, with --s3-endpoint URL for any server that speaks S3, or a copy on the disk',
  })
}

/**
 * Throws NotAPartitionError for a path that is, or leads into, an archive whose format kafkats does
 * not read.
 */
export function refuseOtherArchive(path: string): void {
  const [file] = OTHER_ARCHIVE.exec(path) ?? []
  if (file === undefined || !isFileOnDisk(file)) return
  throw new NotAPartitionError(`${file} is a kind of archive that kafkats does not read`, {
    file,
    hint: 'unpack it and name its directory; .tar, .tar.gz, .tgz and .zip need no unpacking',
  })
}
