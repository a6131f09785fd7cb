import { type FileSystem, STRAY_DIR_SUFFIX } from '../../../storage/index.ts'
import type { PartitionState } from '../metadata/partition-state.ts'
import type { ReadableMetadata } from '../metadata/read-metadata-image.ts'
import { logDirectoryAt } from './node-log-dirs.ts'
import { NodeLayout, type PartitionLocation } from './node-layout.ts'

export interface ClusterLayoutOptions {
  readonly fs: FileSystem
  /**
   * Returns the copy of the metadata to use, or undefined if no log directory has a metadata log.
   */
  readonly choose: () => ChosenMetadata | undefined
  /** Returns the directory of the best replica of each partition of a topic. */
  readonly bestOf: (topic: string) => readonly string[]
}

/** The copy of the metadata that was chosen among those of a cluster's nodes. */
export interface ChosenMetadata {
  /** The log directory that holds the copy. */
  readonly dir: string
  readonly metadata: ReadableMetadata
  /** Sentences for the user about the other copies that are damaged or have a different history. */
  readonly notes: readonly string[]
}

/**
 * The log directories of several nodes of a cluster, presented as a single {@link NodeLayout}. It
 * has no node id, and uses the newest metadata among them.
 */
export class ClusterLayout extends NodeLayout {
  readonly nodeIds: readonly number[]
  readonly bestOf: ClusterLayoutOptions['bestOf']
  readonly #choose: ClusterLayoutOptions['choose']
  #chosen: ChosenMetadata | undefined

  constructor(paths: readonly string[], { fs, choose, bestOf }: ClusterLayoutOptions) {
    super(paths, { fs })
    const ids = paths.flatMap((path) => logDirectoryAt(fs, path).meta?.nodeId ?? [])
    this.nodeIds = [...new Set(ids)].sort((a, b) => a - b)
    this.bestOf = bestOf
    this.#choose = choose
  }

  override get nodeId(): undefined {
    return undefined
  }

  override get metadataDir(): string | undefined {
    return this.#chosenMetadata?.dir ?? super.metadataDir
  }

  override get metadata(): ReadableMetadata {
    return this.#chosenMetadata?.metadata ?? super.metadata
  }

  get metadataNotes(): readonly string[] {
    return this.#chosenMetadata?.notes ?? []
  }

  override strayPartitions(): readonly string[] {
    // Only directories with the suffix `-stray` are returned. The notes on the choice of replicas
    // already name those that the metadata log lacks.
    return super.strayPartitions().filter((name) => name.endsWith(STRAY_DIR_SUFFIX))
  }

  protected override locationOf(_name: string, { replicas }: PartitionState): PartitionLocation {
    const brokers = replicas.filter((id) => !this.nodeIds.includes(id))
    if (brokers.length > 0) return { kind: 'other-brokers', brokers }
    return { kind: 'missing', directory: undefined, isReplaced: false }
  }

  get #chosenMetadata(): ChosenMetadata | undefined {
    return (this.#chosen ??= this.#choose())
  }
}

/**
 * The log directories of one node, with the metadata that was chosen for its cluster in place of
 * its own.
 */
export class NodeInCluster extends NodeLayout {
  readonly #cluster: NodeLayout

  constructor(paths: readonly string[], cluster: NodeLayout) {
    super(paths, { fs: cluster.fs })
    this.#cluster = cluster
  }

  override get metadataDir(): string | undefined {
    return this.#cluster.metadataDir
  }

  override get metadata(): ReadableMetadata {
    return this.#cluster.metadata
  }
}
