import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { BatchScanner, type FileSystem } from '../../storage/index.ts'

/**
 * Yields the batch headers of a `.log` file by following their size fields, as Kafka does, without
 * checking anything. It ends silently at damage, so it is only for callers that ask what the
 * headers claim. Code that reports on records uses `walkSegment` or `PartitionWalk`.
 *
 * @param startOf returns the byte position of the first batch, given the size of the file
 */
export function* uncheckedHeaders(
  fs: FileSystem,
  path: string,
  startOf: (size: number) => number = () => 0,
): Generator<Batch, void, void> {
  const file = fs.open(path, 'read')
  const scanner = new BatchScanner(file, { read: 'headers', start: startOf(file.size()) })
  try {
    while (scanner.advance()) yield scanner.current()
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
  } finally {
    scanner.close()
    file.close()
  }
}
