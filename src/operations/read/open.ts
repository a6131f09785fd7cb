import type { ClusterClientOptions } from '../../kafka/client/cluster.ts'
import type { FindDeclaredType } from '../../formats/decode/types/declared-types.ts'
import type { TypedDecoding } from '../../formats/decode/decoding.ts'
import type { Source } from '../../sources/locate/source.ts'
import {
  PartitionSourcePipeline,
  type PipelineOptions,
} from '../../read/partition-source-pipeline.ts'
import type { OpenedRecords } from '../../read/partition-source.ts'
import type { TopicsChoice } from '../cluster/chosen-partitions.ts'

/** The place from which records are read: the files of a source, or the topics of a cluster. */
export interface RecordsPlace {
  readonly source: Source
  /** If this is set, the records come from the cluster and not from `source`. */
  readonly target: (ClusterClientOptions & TopicsChoice) | undefined
}

export interface OpenRecordsOptions extends PipelineOptions {
  readonly decoding: TypedDecoding
  /** The options of the worker threads and of the first checks, which only files have. */
  readonly files: Parameters<PartitionSourcePipeline['openFiles']>[1]
  /** Whether the caller can use an incomplete answer, as a command that prints records can. */
  readonly deliversPart: boolean
}

/** The selected records of each partition. The caller closes them. */
export interface OpenedSelection extends OpenedRecords {
  /** Looks up the type that a schema declares for keys or values, for typed columns. */
  readonly findDeclaredType: FindDeclaredType
  /** Prints the notes that are due after the last record, such as those about a filter. */
  readonly noteFindings: () => Promise<void>
}

/** Opens the records that `read` and `export` select. No record is read before the caller asks. */
export async function openRecords(
  { source, target }: RecordsPlace,
  { files, deliversPart, ...options }: OpenRecordsOptions,
): Promise<OpenedSelection> {
  const pipeline = new PartitionSourcePipeline(options)
  let records: OpenedRecords
  if (target === undefined) records = await pipeline.openFiles(source, files, deliversPart)
  else {
    // The client is loaded here, so that a read of files starts without it.
    const { openTopics } = await import('../cluster/topic-sources.ts')
    records = await pipeline.open(await openTopics(target, options.selection.follow))
  }
  return {
    ...records,
    findDeclaredType: options.decoding.declaredTypes(pipeline.stored),
    noteFindings: () => pipeline.noteFindings(),
  }
}
