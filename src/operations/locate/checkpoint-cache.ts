import { basename, dirname } from 'node:path'
import { ifReadable } from '../../internal-topics/placement/directories.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import {
  type FileSystem,
  MAX_CHECKPOINT_BYTES,
  readRootCheckpoint,
  readWhole,
} from '../../storage/index.ts'

interface Parsed {
  readonly bytes: Buffer
  readonly offsets: Map<string, bigint>
}

/** By path, for as long as the node is in use. */
const PARSED = new WeakMap<NodeLayout, Map<string, Parsed>>()

/**
 * A checkpoint of a log directory, which must not be changed. It has a line for each partition, so it is parsed only once for all of them,
 * and again if a running broker has written other bytes.
 */
export function cachedCheckpoint(
  fs: FileSystem,
  path: string,
  node: NodeLayout | undefined,
): Map<string, bigint> {
  const parse = (): Map<string, bigint> => readRootCheckpoint(fs, dirname(path), basename(path))
  const bytes =
    node && ifReadable(() => readWhole(fs.open(path, 'read'), path, MAX_CHECKPOINT_BYTES))
  if (node === undefined || bytes === undefined) return parse()
  const byPath = PARSED.get(node) ?? new Map<string, Parsed>()
  const known = byPath.get(path)
  if (known?.bytes.equals(bytes) === true) return known.offsets
  const offsets = parse()
  PARSED.set(node, byPath.set(path, { bytes, offsets }))
  return offsets
}

/** {@link cachedCheckpoint} as it was last read, for a first look at each of thousands of partitions. */
export const lastReadCheckpoint: typeof cachedCheckpoint = (fs, path, node) =>
  (node && PARSED.get(node)?.get(path)?.offsets) ?? cachedCheckpoint(fs, path, node)
