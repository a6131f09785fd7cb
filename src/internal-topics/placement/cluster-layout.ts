import { type FileSystem, STRAY_FOLDER_SUFFIX } from '../../storage/index.ts'
import type { PartitionState } from '../metadata/partition-state.ts'
import { type ReadableMetadata, readReadableMetadata } from '../metadata/read-metadata-image.ts'
import { logDirectoryAt } from './directories.ts'
import { NodeLayout, type Whereabouts } from './node-layout.ts'

export interface ClusterLayoutOptions {
  readonly fs: FileSystem
  /** Gives the log directories that have a metadata log, with the newest log first. */
  readonly newestFirst: () => readonly string[]
  /** Gives the directory of the best replica of each partition of a topic. */
  readonly bestOf: (topic: string) => readonly string[]
}

interface MetadataCopy {
  readonly dir: string
  readonly metadata: ReadableMetadata
}

/** The log directories of several nodes, seen as one node without an id that has the newest metadata that can be read. */
export class ClusterLayout extends NodeLayout {
  readonly nodeIds: readonly number[]
  readonly bestOf: ClusterLayoutOptions['bestOf']
  readonly #newestFirst: ClusterLayoutOptions['newestFirst']
  #tried: MetadataCopy[] | undefined

  constructor(paths: readonly string[], { fs, newestFirst, bestOf }: ClusterLayoutOptions) {
    super(paths, { fs })
    const ids = paths.flatMap((path) => logDirectoryAt(fs, path).meta?.nodeId ?? [])
    this.nodeIds = [...new Set(ids)].sort((a, b) => a - b)
    this.bestOf = bestOf
    this.#newestFirst = newestFirst
  }

  override get nodeId(): undefined {
    return undefined
  }

  override get metadataDir(): string | undefined {
    return this.#taken?.dir ?? super.metadataDir
  }

  override get metadata(): ReadableMetadata {
    return this.#taken?.metadata ?? super.metadata
  }

  /** One sentence for each metadata log that was passed over because it is damaged. */
  get metadataNotes(): readonly string[] {
    return this.#copies().flatMap(({ dir, metadata: { error } }) =>
      error === undefined || dir === this.metadataDir
        ? []
        : `the metadata log of ${dir} cannot be read (${error.message}); that of ${this.metadataDir} is taken, and may be older`,
    )
  }

  override strayPartitions(): readonly string[] {
    // The notes on the choice name the replicas that the metadata log does not have.
    return super.strayPartitions().filter((name) => name.endsWith(STRAY_FOLDER_SUFFIX))
  }

  protected override whereaboutsOf(_name: string, { replicas }: PartitionState): Whereabouts {
    const brokers = replicas.filter((id) => !this.nodeIds.includes(id))
    if (brokers.length > 0) return { kind: 'other-brokers', brokers }
    return { kind: 'missing', directory: undefined, isReplaced: false }
  }

  get #taken(): MetadataCopy | undefined {
    const copies = this.#copies()
    return copies.find(({ metadata }) => metadata.found !== undefined) ?? copies[0]
  }

  /** The metadata logs up to the first that can be read. */
  #copies(): readonly MetadataCopy[] {
    if (this.#tried !== undefined) return this.#tried
    const tried: MetadataCopy[] = []
    for (const dir of this.#newestFirst()) {
      const metadata = readReadableMetadata(dir, this.fs)
      tried.push({ dir, metadata })
      if (metadata.found !== undefined) break
    }
    return (this.#tried = tried)
  }
}
