import { basename } from 'node:path'
import { replaceFile } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { TMP_SUFFIX } from '../files/names.ts'
import { OverlayFileSystem } from '../files/overlay-file-system.ts'
import {
  offsetCheckpointBytes,
  offsetLine,
  parseOffsets,
  writeOffsetCheckpoint,
} from './offset-checkpoint.ts'
import { readCheckpointBytes } from './text-checkpoint.ts'

/** By `topic-partition`. */
type Offsets = ReadonlyMap<string, bigint>

interface Parsed {
  readonly bytes: Buffer
  readonly offsets: Offsets
  /** Encoding the offsets gives these very bytes; undefined until a writer asks. */
  isCanonical?: boolean
}

/** The last two contents for each of the four names: a repair alternates between that of the disk and that of its plan. */
const RECENT = new Map<string, readonly Parsed[]>()
const BY_VERSION = new WeakMap<object, Parsed>()

/**
 * `readOffsetCheckpoint` for those who read the file again and again, as repairs must for each partition. Comparing its bytes costs
 * far less than parsing them, and cannot miss a change. An overlay knows without reading whether they have changed.
 */
export function rereadOffsetCheckpoint(fs: FileSystem, path: string): Offsets {
  return reread(fs, path).offsets
}

/** Sets some offsets durably, and keeps the others as the file has them now. The caller has locked the log directory. */
export function setCheckpointedOffsets(fs: FileSystem, path: string, changes: Offsets): void {
  const before = fs.exists(path) ? reread(fs, path) : undefined
  const [only] = changes.size === 1 ? changes : []
  const after = before && only && withLineReplaced(before, ...only)
  if (after === undefined) {
    writeOffsetCheckpoint(fs, path, new Map([...(before?.offsets ?? []), ...changes]))
    return
  }
  // On a disk the same bytes are written too, because they may not be durable yet.
  if (after === before && fs instanceof OverlayFileSystem && !fs.exists(path + TMP_SUFFIX)) return
  replaceFile(fs, path, after.bytes)
  remember(path, after)
}

/** Undefined if the whole file has to be encoded. */
function withLineReplaced(parsed: Parsed, folder: string, offset: bigint): Parsed | undefined {
  const { bytes, offsets } = parsed
  const before = offsets.get(folder)
  if (before === undefined) return undefined
  parsed.isCanonical ??= offsetCheckpointBytes(offsets).equals(bytes)
  if (!parsed.isCanonical) return undefined
  if (before === offset) return parsed
  const lineOf = (value: bigint): Buffer => Buffer.from(`\n${offsetLine(folder, value)}`)
  const line = lineOf(before)
  const at = bytes.indexOf(line)
  return {
    bytes: Buffer.concat([bytes.subarray(0, at), lineOf(offset), bytes.subarray(at + line.length)]),
    offsets: new Map(offsets).set(folder, offset),
    isCanonical: true,
  }
}

function reread(fs: FileSystem, path: string): Parsed {
  const version = fs instanceof OverlayFileSystem ? fs.versionOf(path) : undefined
  const parsed = (version && BY_VERSION.get(version)) ?? parse(readCheckpointBytes(fs, path), path)
  if (version !== undefined) BY_VERSION.set(version, parsed)
  remember(path, parsed)
  return parsed
}

function parse(bytes: Buffer, path: string): Parsed {
  const known = RECENT.get(basename(path))?.find((each) => each.bytes.equals(bytes))
  return known ?? { bytes: Buffer.from(bytes), offsets: parseOffsets(bytes, path) }
}

function remember(path: string, parsed: Parsed): void {
  const others = RECENT.get(basename(path))?.filter((each) => each !== parsed) ?? []
  RECENT.set(basename(path), [parsed, ...others.slice(0, 1)])
}
