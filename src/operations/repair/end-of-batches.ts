import { believedHeaders } from '../../sources/scan/believed-headers.ts'
import type { FileSystem } from '../../storage/index.ts'

/** The offset after the last batch whose header can be followed to; undefined without one. */
export function endOfBatches(
  fs: FileSystem,
  path: string,
  startOf: (size: number) => number = () => 0,
): bigint | undefined {
  let end: bigint | undefined
  for (const batch of believedHeaders(fs, path, startOf)) end = batch.lastOffset + 1n
  return end
}
