import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { BatchScanner, type FileSystem } from '../../storage/index.ts'

/**
 * The headers of a `.log` file as Kafka follows them. They end silently at damage, so this is only for those who ask what the
 * headers claim. Whoever reports on records takes `walkSegment` or `PartitionWalk`.
 *
 * @param startOf gives the position of the first batch, from the size of the file
 */
export function* believedHeaders(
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
