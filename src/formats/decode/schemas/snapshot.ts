import { join } from 'node:path'
import { SCHEMAS_PARTITION } from '../../../kafka/internal-topics/internal-topics.ts'
import type {
  SchemasRecord,
  SchemasSnapshot,
} from '../../../kafka/internal-topics/schemas/records.ts'
import { toDisplayText } from '../../../sources/locate/resolve-path.ts'
import type { FileSystem } from '../../../storage/index.ts'
import { SchemasTopicReader } from './topic.ts'

/**
 * Reads all records of the topic `_schemas` as the decoders do, for the registry of `serve
 * --read-only`. The result also describes the first damage, if any. Returns undefined if none of
 * the log directories has the topic.
 */
export async function schemasSnapshot(
  fs: FileSystem,
  dirs: readonly string[],
): Promise<SchemasSnapshot | undefined> {
  const dir = dirs.map((each) => join(each, SCHEMAS_PARTITION)).find((each) => fs.exists(each))
  if (dir === undefined) return undefined
  const records: SchemasRecord[] = []
  const [first] = await new SchemasTopicReader(fs, toDisplayText(fs, dir)).read((record) =>
    records.push(record),
  )
  return { records, damage: first && toDisplayText(fs, first.text) }
}
