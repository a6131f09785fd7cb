import { uncheckedHeaders } from '../../sources/scan/unchecked-headers.ts'
import type { FileSystem } from '../../storage/index.ts'

/**
 * Returns the offset after the last batch of a `.log` file, or undefined if it has none. Only the
 * batch headers are read, and the walk ends silently at the first damaged one.
 *
 * @param startOf returns the byte position at which to start, given the size of the file
 */
export function endOfBatches(
  fs: FileSystem,
  path: string,
  startOf: (size: number) => number = () => 0,
): bigint | undefined {
  let end: bigint | undefined
  for (const batch of uncheckedHeaders(fs, path, startOf)) end = batch.lastOffset + 1n
  return end
}
